// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"sync"

	"satld/jail/internal/oci"
)

// commandGuard decides whether a probe or exec may start in a container. None may start while
// the container is paused, being paused or being deleted.
type commandGuard struct {
	dir    oci.StateDir
	frozen func(id string) bool // see oci.Host

	mu      sync.Mutex
	refused map[string]error // by container: why no command may start
}

// refuse makes check return the error why until allow is called.
func (g *commandGuard) refuse(id string, why error) (allow func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.refused == nil {
		g.refused = make(map[string]error)
	}
	g.refused[id] = why
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		delete(g.refused, id)
	}
}

// check returns an error if no command may start, worded as in Docker.
func (g *commandGuard) check(id string) error {
	g.mu.Lock()
	why := g.refused[id]
	g.mu.Unlock()
	if why != nil {
		return why
	}
	if _, ok, err := g.dir.ReadInit(id); err != nil || !ok {
		return err
	}
	if g.frozen(id) {
		return errPaused(id)
	}
	return nil
}

// SPDX-License-Identifier: BSD-2-Clause

package zfs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"satld/internal/host/command"
)

// slowPool has one part. Like the kernel, it shows a new dataset before that has its properties,
// and finishes the creation even if zfs(8) is killed.
type slowPool struct {
	synced chan struct{} // closing it ends a creation

	mu     sync.Mutex
	exists bool
	state  string
	rival  string // the state directory of a daemon that creates the part just before this one
}

func (p *slowPool) datasets() Datasets {
	return Datasets{Root: "tank/satl", Parts: []string{"volumes"}, State: "/state", Run: p.run}
}

func (p *slowPool) run(ctx context.Context, c command.Command) (string, error) {
	refuse := func(why command.Message) error {
		return &command.Error{Command: c, Status: 1, Stderr: string(why), Err: errors.New("exit status 1")}
	}
	if c.Argv[1] == "list" {
		p.mu.Lock()
		defer p.mu.Unlock()
		if !p.exists {
			return "", refuse(ErrMissing)
		}
		return "tank/satl/volumes\t-\tno\t1\t" + cmp.Or(p.state, "-") + "\n", nil
	}
	if !p.add() {
		return "", refuse(ErrExists)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		<-p.synced
		p.mu.Lock()
		defer p.mu.Unlock()
		p.state = "/state"
	}()
	select {
	case <-done:
		return "", nil
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

// add makes the part appear, and reports whether it is new.
func (p *slowPool) add() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.rival != "" {
		p.exists, p.state = true, p.rival
	}
	isNew := !p.exists
	p.exists = true
	return isNew
}

func TestFirstVolumesAtOnce(t *testing.T) {
	for name, firstGivesUp := range map[string]bool{"all wait": false, "the first gives up": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				pool := &slowPool{synced: make(chan struct{})}
				var volumes sync.WaitGroup
				first, cancel := context.WithCancel(t.Context())
				defer cancel()
				create := func(ctx context.Context, n int) {
					volumes.Go(func() {
						exists, err := pool.datasets().PrepareFor(ctx, fmt.Sprint("tank/satl/volumes/v", n))
						if ctx.Err() == nil && (exists || err != nil) {
							t.Errorf("volume %d: exists is %v, error %v", n, exists, err)
						}
					})
					synctest.Wait()
				}
				create(first, 0)
				if firstGivesUp {
					cancel()
					synctest.Wait()
				}
				for n := range 4 {
					create(t.Context(), n+1)
				}
				close(pool.synced)
				volumes.Wait()
			})
		})
	}
}

func TestForeignPartIsRefused(t *testing.T) {
	for want, pool := range map[string]*slowPool{
		"does not belong to satld":              {exists: true},
		"belongs to the state directory /other": {exists: true, state: "/other"},
		"belongs to the state directory /rival": {rival: "/rival"},
	} {
		if _, err := pool.datasets().PrepareFor(t.Context(), "tank/satl/volumes/db"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

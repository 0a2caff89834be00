// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"fmt"
	"os"
	"path"

	"github.com/docker/docker/api/types/mount"

	"satld/executor/internal/mounts"
	"satld/internal/util/fault"
)

// resolveMounts sets the mounts of a new container. of is as in mounts.Resolve.
func (w *specWriter) resolveMounts(r *Record, of func(ref string) ([]MountPoint, error)) (err error) {
	for _, m := range r.HostConfig.Mounts {
		creates := m.BindOptions != nil && m.BindOptions.CreateMountpoint
		if advice := w.socketAdvice(m); advice != "" && !creates {
			return fault.Invalid("%s", advice)
		}
	}
	r.Mounts, err = mounts.Resolve(r.Config, r.HostConfig, of)
	return err
}

// sourceWarnings warns about missing sources that are not created, such as Docker's socket.
func (w *specWriter) sourceWarnings(r Record) (warnings []string) {
	for _, m := range r.Mounts {
		if advice := cmp.Or(w.socketAdvice(m.Spec), thisHost.Omission(m)); advice != "" {
			warnings = append(warnings, advice)
		}
	}
	return warnings
}

// socketAdvice returns what to do about a mount of Docker's socket if this host has none, or else "". It is
// not replaced without asking, because satld's socket gives control of the whole cluster.
func (w *specWriter) socketAdvice(m mount.Mount) string {
	if m.Type != mount.TypeBind || path.Base(m.Source) != "docker.sock" {
		return ""
	}
	if _, err := os.Stat(m.Source); !os.IsNotExist(err) {
		return ""
	}
	return fmt.Sprintf("bind source path does not exist: %s: satld's socket is %s, so mount %[2]s:%s", m.Source, w.socket.Path, m.Target)
}

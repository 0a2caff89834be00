// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/executor/internal/record"
)

// The policy decides about a stopped container also if the daemon was killed before it had saved the end.
func TestRestartPolicyAfterUnsavedEnd(t *testing.T) {
	for policy, want := range map[container.RestartPolicyMode]State{container.RestartPolicyAlways: Running, container.RestartPolicyUnlessStopped: Exited} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, func(b *bench) {
				b.write = func(dir string, r Record) error {
					if r.State == Exited {
						return nil
					}
					return record.Save(dir, r)
				}
			})
			id := created(t, b, &container.HostConfig{RestartPolicy: container.RestartPolicy{Name: policy}})
			if err := b.node.Start(t.Context(), id); err != nil {
				t.Fatal(err)
			}
			if err := b.node.Stop(t.Context(), id, nil, ""); err != nil {
				t.Fatal(err)
			}
			b.close()
			b.open()
			defer b.close()
			time.Sleep(time.Minute)
			if s, err := b.node.Get(id); err != nil || s.State != want {
				t.Errorf("%s: the container is %v, %v; want %v", policy, s.State, err, want)
			}
		})
	}
}

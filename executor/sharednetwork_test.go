// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"testing"
	"testing/synctest"

	"github.com/docker/docker/api/types/container"
)

// The namespace of a stopped container stays, without interfaces, until it is removed or no other container runs in it.
func TestSharedNamespaceOutlastsItsOwner(t *testing.T) {
	for name, end := range map[string]func(b *bench) error{
		"the last container stops": func(b *bench) error { return b.node.Stop(b.t.Context(), "indirect", new(0), "") },
		"the owner is removed":     func(b *bench) error { return b.node.Remove(b.t.Context(), "owner", false, false) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t, func(b *bench) { b.nets.j = b.j })
				defer b.close()
				settle := func(err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
					synctest.Wait()
				}
				run := func(name string, mode container.NetworkMode) string {
					id, _, err := b.node.Create(t.Context(), CreateRequest{
						Name: name, Config: &container.Config{Image: "app:1"}, HostConfig: &container.HostConfig{NetworkMode: mode},
					})
					settle(err)
					settle(b.node.Start(t.Context(), id))
					return id
				}
				owner := run("owner", "bridge")
				run("direct", "container:owner")
				run("indirect", "container:direct")

				settle(b.node.Stop(t.Context(), "owner", new(0), ""))
				settle(b.node.Stop(t.Context(), "direct", new(0), ""))
				b.close()
				b.open()
				synctest.Wait()
				if b.j.at("detach "+owner) >= 0 || b.j.at("leave "+owner+" n") < 0 {
					t.Errorf("want the interface of %s removed, and its namespace kept: %q", owner, b.j.all())
				}
				settle(end(b))
				if b.j.at("detach "+owner) < 0 {
					t.Errorf("the namespace of %s is left: %q", owner, b.j.all())
				}
			})
		})
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"os"
	"testing"
	"testing/synctest"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/util/loop"
)

func TestTaskWaitsForLeavingWriter(t *testing.T) {
	for name, c := range map[string]struct {
		source                            string
		stays, readOnly, ranBeside, waits bool
	}{
		"same directory":  {source: "/data", waits: true},
		"below it":        {source: "/data/base", waits: true},
		"through a link":  {source: "/link", waits: true},
		"other directory": {source: "/data2"},
		"writer stays":    {source: "/data", stays: true},
		"reader":          {source: "/data", readOnly: true},
		"shared so far":   {source: "/data", ranBeside: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, dir := newBench(t), t.TempDir()
				defer b.close()
				check := func(err error) {
					t.Helper()
					if err != nil {
						t.Error(err)
					}
				}
				check(os.Symlink("data", dir+"/link"))
				db := bindingTask("db", dir+"/data")
				db.ServiceID = "db"
				old := prepared(t, b, db)
				check(old.Start(t.Context()))
				if c.ranBeside {
					check(prepared(t, b, bindingTask("earlier", dir+c.source)).Start(t.Context()))
				}
				if !c.stays {
					leaving := db.Copy()
					leaving.DesiredState = api.TaskStateRemove
					check(old.Update(t.Context(), leaving))
				}

				task := bindingTask("postgres", dir+c.source)
				task.Spec.GetContainer().Mounts[0].ReadOnly = c.readOnly
				next := prepared(t, b, task)
				started := loop.Go(func() { check(next.Start(t.Context())) })
				synctest.Wait()
				if waits := !loop.Closed(started); waits != c.waits {
					t.Errorf("the task waits: %t", waits)
				}
				check(old.Shutdown(t.Context()))
				<-started
			})
		})
	}
}

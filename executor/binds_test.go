// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/swarmspec"
)

func bindingTask(name, source string) *api.Task {
	task := webTask(nil)
	task.ID, task.ServiceAnnotations.Name, task.DesiredState = name, name, api.TaskStateRunning
	task.Spec.GetContainer().Mounts = []api.Mount{
		{Type: api.MountTypeBind, Source: source, Target: "/data", BindOptions: &api.Mount_BindOptions{CreateMountpoint: true}},
	}
	return task
}

func TestVanishedSourceIsNotCreated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, dir := newBench(t), t.TempDir()+"/data"
		defer b.close()
		task := bindingTask("db", dir)
		task.Annotations.Labels = map[string]string{swarmspec.LabelInUse: swarmspec.FormatSources([]string{dir})}
		if err := prepared(t, b, task).Start(t.Context()); err == nil || !strings.Contains(err.Error(), "data is missing") {
			t.Errorf("the start returns %v", err)
		}
		if _, err := os.Stat(dir); err == nil {
			t.Error("the directory was created")
		}
	})
}

func TestBareMountPointIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, dir := newBench(t), t.TempDir()
		defer b.close()
		task := bindingTask("db", dir)
		task.Annotations.Labels = map[string]string{swarmspec.LabelDisks: swarmspec.FormatSources([]string{dir})}
		if err := prepared(t, b, task).Start(t.Context()); err == nil || !strings.Contains(err.Error(), "is not mounted") {
			t.Errorf("the start returns %v", err)
		}
	})
}

func TestOnlyStartedTasksAreWriters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, dir := newBench(t), t.TempDir()
		defer b.close()
		reader, waiting := bindingTask("reader", dir), bindingTask("waiting", dir)
		reader.Spec.GetContainer().Mounts[0].ReadOnly, waiting.DesiredState = true, api.TaskStateReady
		for _, task := range []*api.Task{reader, waiting, bindingTask("db", dir), bindingTask("clock", "/etc/localtime")} {
			prepared(t, b, task)
		}
		if got := b.node.BindSources(); len(got) != 1 || !slices.Equal(got[dir], []string{"db"}) {
			t.Errorf("got %v", got)
		}
	})
}

func TestShutdownStopsDirectoriesAfterFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, dir := newBench(t), t.TempDir()
		defer b.close()
		b.rt.ignoreTerm = true
		if err := os.WriteFile(dir+"/web.conf", nil, 0o600); err != nil {
			t.Fatal(err)
		}
		for name, source := range map[string]string{"db": dir + "/data", "web": dir + "/web.conf"} {
			if err := prepared(t, b, bindingTask(name, source)).Start(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		b.shutDown(time.Minute)
		db, web := b.record(swarmspec.ContainerID("db")), b.record(swarmspec.ContainerID("web"))
		if db.StopBy.Add(-db.StopGrace).Before(web.Finished) {
			t.Error("db got its signal before web had ended")
		}
	})
}

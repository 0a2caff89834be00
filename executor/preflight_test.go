// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/taskstate"
	"satld/swarmspec"
)

func waitingTask() *api.Task {
	task := webTask(nil)
	task.ID, task.DesiredState = "task2", api.TaskStateReady
	return task
}

func TestSuccessorThatCannotStartIsNotReady(t *testing.T) {
	for want, spoil := range map[string]func(*bench, *api.Task){
		"no such device":           func(b *bench, _ *api.Task) { b.rt.failNext(errors.New("no such device")) },
		"no space left":            func(b *bench, _ *api.Task) { b.images.mountErr = func() error { return syscall.ENOSPC } },
		"/app is not in the image": func(b *bench, _ *api.Task) { b.images.root = b.t.TempDir() },
		"secret key no longer exists": func(b *bench, task *api.Task) {
			b.node.Secrets().Add()
			task.Spec.GetContainer().Secrets = []*api.SecretReference{{SecretID: "1", SecretName: "key", Target: &api.SecretReference_File{File: &api.FileTarget{Name: "key", UID: "0", GID: "0"}}}}
		},
		"data is missing": func(b *bench, task *api.Task) {
			task.Spec = bindingTask("db", b.dir+"/data").Spec
			task.Annotations.Labels = map[string]string{swarmspec.LabelInUse: swarmspec.FormatSources([]string{b.dir + "/data"})}
		},
		"subpath": func(_ *bench, task *api.Task) {
			task.Spec.GetContainer().Mounts = []api.Mount{
				{Type: api.MountTypeVolume, Source: "data", Target: "/data", VolumeOptions: &api.Mount_VolumeOptions{Subpath: "none"}},
			}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, task := newBench(t), waitingTask()
			defer b.close()
			spoil(b, task)
			if err := controllerOf(t, b, task).Prepare(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("the preparation returns %v, want %q", err, want)
			}
		})
	}
}

func TestInterruptedPreflightIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		ctx, cancel := context.WithCancel(t.Context())
		b.images.mountErr = func() error { cancel(); return syscall.ENOSPC }
		c := controllerOf(t, b, waitingTask())
		for _, want := range []error{context.Canceled, syscall.ENOSPC} {
			if err := c.Prepare(ctx); !errors.Is(err, want) {
				t.Errorf("the preparation returns %v, want %v", err, want)
			}
			ctx = t.Context()
		}
	})
}

func TestOnlySuccessorsAreChecked(t *testing.T) {
	restart := func(task *api.Task) {
		taskstate.Update(task, func(s *taskstate.State) { s.Restart.DueAt = time.Now() })
	}
	for name, c := range map[string]struct {
		change  func(*api.Task)
		checked bool
	}{
		"starts at once": {change: func(task *api.Task) { task.DesiredState = api.TaskStateRunning }},
		"job":            {change: func(task *api.Task) { task.JobIteration = &api.Version{} }},
		"awaits a job": {change: func(task *api.Task) {
			taskstate.Update(task, func(s *taskstate.State) { s.Awaits = []string{"setup"} })
		}},
		"restart": {change: restart},
		"retry of a new spec": {checked: true, change: func(task *api.Task) {
			restart(task)
			task.Spec.ForceUpdate++
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, task := newBench(t), waitingTask()
			defer b.close()
			old := prepared(t, b, webTask(nil))
			if err := errors.Join(old.Start(t.Context()), old.Shutdown(t.Context())); err != nil {
				t.Fatal(err)
			}
			b.rt.failNext(syscall.ENODEV)
			c.change(task)
			if err := controllerOf(t, b, task).Prepare(t.Context()); (err != nil) != c.checked {
				t.Errorf("%s: the preparation returns %v", name, err)
			}
		})
	}
}

func TestSuccessorIsPreparedBesideItsHostPort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, first, second := newBench(t), webTask(nil), waitingTask()
		defer b.close()
		for _, task := range []*api.Task{first, second} {
			task.Endpoint.Ports[0].PublishMode = api.PublishModeHost
			task.Spec.Resources = &api.ResourceRequirements{Reservations: &api.Resources{MemoryBytes: 1 << 40}}
		}
		old := prepared(t, b, first)
		if err := old.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		before := b.j.all()
		next := prepared(t, b, second)
		time.Sleep(time.Minute)
		if after := b.j.all(); !reflect.DeepEqual(after, before) {
			t.Errorf("the preparation has changed processes or traffic: %q", after[len(before):])
		}
		if err := errors.Join(old.Shutdown(t.Context()), next.Start(t.Context())); err != nil {
			t.Fatal(err)
		}
		for _, s := range b.node.List() {
			if s.Serving != (s.TaskID == second.ID) || s.Ports[0].Published != 8080 {
				t.Errorf("%s serves: %t, on %v", s.TaskID, s.Serving, s.Ports)
			}
		}
	})
}

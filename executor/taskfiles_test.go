// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/jail"
)

// filesTask returns a task with a secret and a config.
func filesTask() *api.Task {
	t := webTask(nil)
	c := t.Spec.GetContainer()
	c.Env = []string{"GREETING=hello"}
	c.Secrets = []*api.SecretReference{{SecretID: "s1", SecretName: "password", Target: &api.SecretReference_File{
		File: &api.FileTarget{Name: "db/password", UID: "1000", GID: "44", Mode: 0o440},
	}}}
	c.Configs = []*api.ConfigReference{{ConfigID: "c1", ConfigName: "conf", Target: &api.ConfigReference_File{
		File: &api.FileTarget{Name: "conf", Mode: 0o4444},
	}}}
	return t
}

func secret(id, data string) api.Secret {
	return api.Secret{ID: id, Spec: api.SecretSpec{Data: []byte(data)}}
}

func config(id, data string) api.Config {
	return api.Config{ID: id, Spec: api.ConfigSpec{Data: []byte(data)}}
}

// assign gives the node secrets and configs as the agent does for a new session.
func (b *bench) assign(secrets []api.Secret, configs []api.Config) {
	b.node.Secrets().Reset()
	b.node.Secrets().Add(secrets...)
	b.node.Configs().Reset()
	b.node.Configs().Add(configs...)
}

// A start waits until its secrets and configs have arrived. No record contains
// them.
func TestStartWaitsForSecrets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		c := prepared(t, b, filesTask())
		started := make(chan error, 1)
		go func() { started <- c.Start(t.Context()) }()
		time.Sleep(time.Hour)
		synctest.Wait()
		select {
		case err := <-started:
			t.Fatalf("the start did not wait for its secrets: %v", err)
		default:
		}
		templated := config("c1", `{{ env "GREETING" }} {{ secret "db/password" }}`)
		templated.Spec.Templating = &api.Driver{Name: "golang"}
		// It does not get the secrets of other tasks.
		b.assign([]api.Secret{secret("s2", "other"), secret("s1", "hunter2")}, []api.Config{templated})
		if err := <-started; err != nil {
			t.Fatal(err)
		}
		want := []jail.File{
			{Target: "/run/secrets/db/password", Data: []byte("hunter2"), Mode: 0o440, UID: 1000, GID: 44},
			{Target: "/conf", Data: []byte("hello hunter2"), Mode: 0o444},
		}
		if !reflect.DeepEqual(b.rt.files, want) {
			t.Errorf("the container got the files %+v", b.rt.files)
		}
		filepath.WalkDir(b.dir, func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.Type().IsRegular() && strings.Contains(read(t, path), "hunter2") {
				t.Errorf("the secret is in %s", path)
			}
			return err
		})
	})
}

func TestStartWithoutSecret(t *testing.T) {
	for name, c := range map[string]struct {
		secrets []api.Secret
		configs []api.Config
		want    string
	}{
		"gone":          {nil, []api.Config{config("c1", "x")}, "secret password no longer exists"},
		"another's":     {[]api.Secret{secret("s2", "x")}, []api.Config{config("c1", "x")}, "secret password no longer exists"},
		"config":        {[]api.Secret{secret("s1", "x")}, nil, "config conf no longer exists"},
		"bad templates": {[]api.Secret{secret("s1", "x")}, []api.Config{{ID: "c1", Spec: api.ConfigSpec{Data: []byte("{{"), Templating: &api.Driver{Name: "golang"}}}}, "config conf: "},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t)
				defer b.close()
				ctl := prepared(t, b, filesTask())
				b.assign(c.secrets, c.configs)
				begun := time.Now()
				if err := ctl.Start(t.Context()); err == nil || !strings.Contains(err.Error(), c.want) {
					t.Errorf("unexpected error %v", err)
				}
				if took := time.Since(begun); took > dependencyTimeout {
					t.Errorf("the start took %v", took)
				}
				if b.j.at("create") >= 0 {
					t.Error("a container was created")
				}
			})
		})
	}
	synctest.Test(t, func(t *testing.T) { // a stop ends the wait
		b := newBench(t)
		defer b.close()
		ctl := prepared(t, b, filesTask())
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := ctl.Start(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("unexpected error %v", err)
		}
	})
}

// A running task is adopted before its secrets have arrived.
func TestAdoptWithoutSecrets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		task := filesTask()
		c := prepared(t, b, task)
		b.assign([]api.Secret{secret("s1", "x")}, []api.Config{config("c1", "x")})
		if err := c.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		b.close()
		b.open()
		defer b.close()
		if s := mustGet(t, b, "web.1"); s.State != Running {
			t.Errorf("the adopted task is %v", s.State)
		}
		if err := controllerOf(t, b, task).Start(t.Context()); err != nil {
			t.Errorf("a second start: %v", err)
		}
	})
}

// With a new session, a manager sends everything again. Nothing is missing in
// the meantime, and whatever is not sent again is removed.
func TestFilesInNewSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		c := controllerOf(t, b, filesTask()).(*controller)
		b.assign([]api.Secret{secret("s1", "x")}, []api.Config{config("c1", "y")})
		b.node.Secrets().Reset()
		b.node.Configs().Reset()
		begun := time.Now()
		if files, err := c.files(t.Context()); len(files) != 2 || err != nil || time.Since(begun) != 0 {
			t.Errorf("got files %v, %v after %v", files, err, time.Since(begun))
		}
		b.assign(nil, []api.Config{config("c1", "y")})
		if files, err := c.files(t.Context()); err == nil {
			t.Errorf("files that were not sent again are still there: %v", files)
		}
		b.assign([]api.Secret{secret("s1", "x")}, []api.Config{config("c1", "y")})
		b.node.Configs().Remove([]string{"c1"})
		b.node.Configs().Add()
		if files, err := c.files(t.Context()); err == nil {
			t.Errorf("files that were not sent again are still there: %v", files)
		}
	})
}

func read(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"io/fs"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"satld/healthcheck"
	"satld/image"
	"satld/internal/host/fstree"
	"satld/internal/model/taskopts"
	"satld/internal/util/fault"
)

// unpacked has the layers of images, by their name.
type unpacked map[string]fstree.Stack

func (u unpacked) Layers(ref string) (fstree.Stack, error) { return u[ref], nil }

func (u unpacked) Get(ref string) (img image.Image, err error) {
	if u[ref] == nil {
		return img, fault.NotFound("no image %s", ref)
	}
	img.ID, img.Config.OS = ref, "linux"
	img.Config.Config = v1.Config{
		Env: []string{"PATH=/usr/local/bin:/bin"}, WorkingDir: "/srv", Volumes: map[string]struct{}{"/data": {}},
		Healthcheck: &v1.HealthConfig{Test: []string{"CMD", "inherited"}},
	}
	return img, nil
}

func unpackedImages(tb testing.TB) unpacked {
	layer := func(files fstest.MapFS) string {
		dir := tb.TempDir()
		if err := os.CopyFS(dir, files); err != nil {
			tb.Fatal(err)
		}
		return dir
	}
	file := func(text string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(text), Mode: 0o755} }
	link := func(to string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(to), Mode: fs.ModeSymlink} }
	base := layer(fstest.MapFS{
		"bin": link("usr/bin"), "var/run": link("/run"), "usr/bin/linked": link("/tools/check"), "usr/bin/host": link("/etc/passwd"),
		"usr/bin/sh": file("\x00applet\x00"), "usr/bin/check": file(""), "usr/bin/deleted": file(""), "opt/other": file(""),
		"srv/check.py": file("#!/usr/bin/python3\n"), "srv/plain": {},
	})
	upper := layer(fstest.MapFS{"usr/bin/.wh.deleted": {}, "usr/bin/added": file("")})
	return unpacked{"full": {base, upper}, "static": {layer(fstest.MapFS{"app": file("")})}}
}

func TestProbeProgramWarnings(t *testing.T) {
	k := &Checker{Images: unpackedImages(t)}
	type spec = swarm.ContainerSpec
	cmd := func(argv ...string) []string { return append([]string{"CMD"}, argv...) }
	shell := func(line string) []string { return []string{"CMD-SHELL", line} }
	mounted := func(target string) spec { return spec{Mounts: []mount.Mount{{Type: mount.TypeBind, Target: target}}} }
	labelled := func(name, value string) spec { return spec{Labels: map[string]string{name: value}} }
	const missing = "service db: its healthcheck cannot run unless the entrypoint provides for it: ture is not in the image. Correct"
	for _, c := range []struct {
		test []string
		spec spec
		want string
	}{
		{test: cmd("ture"), want: missing},
		{test: cmd("check")},
		{test: cmd("added")},
		{test: cmd("deleted"), want: "deleted is not in the image"},
		{test: cmd("host"), want: "host is not in the image"},
		{test: cmd("cd"), want: "cd is not in the image"},
		{test: cmd("check --password x"), want: "check and its arguments are given as one word"},
		{test: cmd("./check.py"), want: "needs the interpreter /usr/bin/python3"},
		{test: cmd("./plain"), want: "./plain is not executable"},
		{test: cmd("./other"), spec: spec{Dir: "/opt"}},
		{test: cmd("other"), spec: spec{Env: []string{"PATH=/opt"}}},
		{test: cmd("check"), spec: spec{Env: []string{"PATH=/opt"}}, want: "check is not in the image"},
		{test: cmd("ture"), spec: spec{Env: []string{"PATH=/{{.Service.Name}}"}}},
		{test: cmd("ture"), spec: spec{Image: "elsewhere"}},
		{test: []string{"NONE"}},

		{test: shell("ture"), want: missing},
		{test: shell(" ture -q || exit 1"), want: missing},
		{test: shell("exec ture"), want: missing},
		{test: shell("ture|grep ok"), want: missing},
		{test: shell(`A=$B C="${D} e" ture`), want: missing},
		{test: cmd("sh", "-c", "ture"), want: missing},
		{test: shell("check -q")},
		{test: shell("applet")},
		{test: shell("ture || check")},
		{test: shell("cd /opt && ./other")},
		{test: shell("exit 0")},
		{test: shell("exec 3<>/dev/tcp/localhost/80")},
		{test: shell("exec </dev/null")},
		{test: shell("[ -e /ok ]")},
		{test: shell("if check; then :; fi")},
		{test: shell("f() { check; }; f")},
		{test: shell("f () { check; }; f")},
		{test: shell("2>/dev/null check")},
		{test: shell("$CHECK")},
		{test: shell("ch*k")},
		{test: shell("PATH=/opt other")},
		{test: shell("A=$(check ture) check")},
		{test: shell("A=1; check")},
		{test: shell("/app"), spec: spec{Image: "static"}, want: "/bin/sh is not in the image. Give the command as a list"},
		{test: cmd("/app"), spec: spec{Image: "static"}},

		{test: cmd("ture"), spec: mounted("/var/lib/db"), want: missing},
		{test: cmd("ture"), spec: mounted("/usr/local/bin/")},
		{test: cmd("ture"), spec: mounted("/bin/ture")},
		{test: cmd("linked"), spec: mounted("/tools")},
		{test: cmd("./check.py"), spec: mounted("/usr/bin/python3")},
		{test: cmd("/data/check")},
		{test: cmd("/tools/check"), spec: labelled(taskopts.Label, `{"tmpfs":["/tools:exec"]}`)},
		{test: shell("/var/run/secrets/s"), spec: spec{Secrets: []*swarm.SecretReference{{File: &swarm.SecretReferenceFileTarget{Name: "s"}}}}},
		{test: shell("/c"), spec: spec{Configs: []*swarm.ConfigReference{{File: &swarm.ConfigReferenceFileTarget{Name: "c"}}}}},

		{test: cmd("check"), spec: labelled("satl.ready.cmd", "ture"), want: "its readiness probe cannot run"},
		{spec: labelled("satl.ready.cmd", `["ture"]`), want: "its readiness probe cannot run"},
		{spec: labelled(healthcheck.LabelInherit, "true"), want: "inherited is not in the image"},
	} {
		if c.spec.Image == "" {
			c.spec.Image = "full"
		}
		c.spec.Healthcheck = &container.HealthConfig{Test: c.test}
		service := &swarm.ServiceSpec{Annotations: swarm.Annotations{Name: "db"}, TaskTemplate: swarm.TaskSpec{ContainerSpec: &c.spec}}
		admitted, err := admitHealth(service, k.Images)
		if err != nil {
			t.Fatalf("%q: %v", c.test, err)
		}
		got := strings.Join(k.probeProgramWarnings(service, admitted.Probe), "\n")
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") || strings.Contains(got, "password") {
			t.Errorf("%q, labels %v, mounts %v: warnings %q, want %q", c.test, c.spec.Labels, c.spec.Mounts, got, c.want)
		}
	}
}

func BenchmarkProbeProgramWarnings(b *testing.B) {
	k := &Checker{Images: unpackedImages(b)}
	service := &swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{
		Image: "full", Healthcheck: &container.HealthConfig{Test: []string{"CMD-SHELL", "check -q || exit 1"}},
	}}}
	probe, err := healthcheck.Resolve(probeSpec(service))
	if err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		k.probeProgramWarnings(service, probe)
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package preflight

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"satld/jail"
)

func TestCheck(t *testing.T) {
	dir := t.TempDir()
	link := func(to string) *fstest.MapFile { return &fstest.MapFile{Mode: os.ModeSymlink, Data: []byte(to)} }
	err := os.CopyFS(dir, fstest.MapFS{
		"root/usr/bin/app": {Mode: 0o755}, "root/etc/conf": {}, "data/tool": {Mode: 0o755},
		"root/script": {Mode: 0o755, Data: []byte("#!/bin/bash\n")},
		"root/bin":    link("/usr/bin"), "root/entry": link("opt/deep/tool"), "root/host": link(dir + "/data/tool"),
	})
	if err != nil {
		t.Fatal(err)
	}
	type mounts = []jail.Mount
	bind := func(source, target string) jail.Mount {
		return jail.Mount{Type: "bind", Source: dir + source, Target: target}
	}
	readOnly := jail.Mount{Type: "bind", Source: dir + "/data", Target: "/data", ReadOnly: true}
	for name, c := range map[string]struct {
		program, cwd string
		mounts       mounts
		want         string
	}{
		"in the PATH":           {program: "app"},
		"from a new directory":  {program: "../bin/app", cwd: "/new"},
		"link into a mount":     {program: "/entry", mounts: mounts{bind("/data", "/opt/deep")}},
		"mounted file":          {program: "tool", mounts: mounts{bind("/data/tool", "/bin/tool")}},
		"config behind a link":  {program: "/usr/bin/config"},
		"on an unmounted disk":  {program: "/entry", mounts: mounts{{Type: "bind", Target: "/opt"}}},
		"nested mounts":         {program: "app", mounts: mounts{bind("/data", "/data"), bind("/new", "/data/new")}},
		"source is mount point": {program: "app", mounts: mounts{readOnly, bind("/data/new", "/data/new")}},

		"missing":              {program: "ap", want: "missing"},
		"only on the host":     {program: "/host", want: "missing"},
		"covered":              {program: "app", mounts: mounts{bind("/data", "/bin")}, want: "missing"},
		"not executable":       {program: "/etc/conf", want: "not-executable"},
		"no interpreter":       {program: "/script", want: "no-interpreter"},
		"file as directory":    {program: "app", cwd: "/etc/conf", want: "working directory"},
		"missing file":         {program: "app", mounts: mounts{bind("/conf", "/etc/conf")}, want: "conf at /etc/conf: the target is a file"},
		"file over directory":  {program: "app", mounts: mounts{bind("/data/tool", "/etc")}, want: "tool at /etc: the target is a directory"},
		"source below a file":  {program: "app", mounts: mounts{bind("/data/tool/x", "/x")}, want: "cannot create"},
		"in a read-only mount": {program: "app", mounts: mounts{readOnly, bind("/new", "/data/new")}, want: "read-only"},
	} {
		defect, err := Check(jail.Spec{
			Rootfs: dir + "/root", Args: []string{c.program}, Cwd: c.cwd, Mounts: c.mounts, Files: []jail.File{{Target: "/bin/config", Mode: 0o555}},
		})
		passed := defect == nil && err == nil
		if got := fmt.Sprint(defect, err); passed != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %q", name, got, c.want)
		}
	}
	for _, name := range []string{"/new", "/data/new", "/conf"} {
		if _, err := os.Stat(dir + name); err == nil {
			t.Errorf("%s was created", name)
		}
	}
}

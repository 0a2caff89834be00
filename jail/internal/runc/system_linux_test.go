// SPDX-License-Identifier: BSD-2-Clause

package runc

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"satld/internal/host/finding"
	"satld/jail/internal/oci"
)

func TestOnlyRuncIsStartedByItsFIFO(t *testing.T) {
	for version, byFIFO := range map[string]bool{"runc version 1.1.5": true, "crun version 1.27": false, "youki version 0.5.0": false} {
		path := filepath.Join(t.TempDir(), "runc") // the name says nothing: it may be a link
		if err := os.WriteFile(path, []byte("#!/bin/sh\necho "+version+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
		flavor, _ := checkRunc(t.Context(), path)
		req := runc{path: path, root: "/state", flavor: flavor}.Start("id")
		if byCommand := slices.Equal(req.Argv, []string{path, "--root", "/state", "--log-format", "json", "start", "id"}); byCommand == byFIFO || (req.Fifo != "") != byFIFO {
			t.Errorf("%s: %+v", version, req)
		}
	}
}

func TestOnlyDirectoriesAreReadOnlyRecursively(t *testing.T) {
	for source, want := range map[string]bool{t.TempDir(): true, os.DevNull: false} {
		got := hostFacts{readOnlyAll: true}.mount(oci.Mount{Type: "bind", Source: source, ReadOnly: true}).Options
		if !slices.Contains(got, "ro") || slices.Contains(got, "rro") != want {
			t.Errorf("%s: options %v", source, got)
		}
	}
}

func TestHybridControllers(t *testing.T) {
	const beside = "sys/fs/cgroup/unified/cgroup.controllers"
	for i, c := range []struct {
		root fstest.MapFS
		want string
	}{
		{fstest.MapFS{}, ""},
		{fstest.MapFS{beside: {Data: []byte("\n")}}, ""},
		{fstest.MapFS{beside: {Data: []byte("hugetlb\n")}}, "hugetlb"},
		{fstest.MapFS{beside: {Data: []byte("cpu\n")}, "sys/fs/cgroup/cgroup.controllers": {}}, ""},
	} {
		if got := hybridControllers(c.root); got != c.want {
			t.Errorf("host %d: got %q, want %q", i, got, c.want)
		}
	}
}

func TestCheckAppArmor(t *testing.T) {
	host := func(enabled string, profiles ...string) fstest.MapFS {
		root := fstest.MapFS{"sys/module/apparmor/parameters/enabled": {Data: []byte(enabled + "\n")}}
		for i, p := range profiles {
			for j, text := range strings.Fields(p) {
				root[fmt.Sprintf("%s/profile.%d/%s", appArmorProfiles, i, []string{"name", "mode", "attach"}[j])] = &fstest.MapFile{Data: []byte(text + "\n")}
			}
		}
		return root
	}
	const mysqld, man = "/usr/sbin/mysqld enforce /usr/sbin/mysqld", "/usr/bin/man enforce /usr/bin/man"
	for _, root := range []fstest.MapFS{{}, host("N", mysqld)} {
		if got := checkAppArmor(root); got != nil {
			t.Errorf("without AppArmor: %v", got)
		}
	}
	for _, c := range []struct {
		root     fstest.MapFS
		severity finding.Severity
		text     string
	}{
		{host("Y"), finding.Note, "cannot be listed"},
		{host("Y", "docker-default enforce docker-default", "named complain /usr/sbin/named", "runc unconfined /usr/sbin/runc", "unloaded"), finding.OK, "no enforced profile"},
		{host("Y", man), finding.Note, "profiles /usr/bin/man also"},
		{host("Y", "tcpdump kill <unknown>", man, mysqld), finding.Warning, "profiles /usr/sbin/mysqld, tcpdump also"},
	} {
		if got := checkAppArmor(c.root); len(got) != 1 || got[0].Severity != c.severity || !strings.Contains(got[0].Text, c.text) {
			t.Errorf("got %+v, want %v with %q", got, c.severity, c.text)
		}
	}
}

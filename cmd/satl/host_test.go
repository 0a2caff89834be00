// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"encoding/pem"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"satld/cmd/satl/internal/connection"
	"satld/cmd/satl/internal/daemontest"
	"satld/cmd/satl/internal/rebrand"
	"satld/test/testutil"
)

// reaches checks that one of docker's commands and one of satl's own go to the daemon.
func reaches(t *testing.T, d *daemontest.Daemon, env []string, flags ...string) {
	t.Helper()
	before, _ := d.Requests()
	_, first, _ := runSatl(t, env, append(flags, "version")...)
	_, second, _ := runSatl(t, env, append(flags, "apps")...)
	if asked, _ := d.Requests(); !slices.Contains(asked[len(before):], "GET /version") || !slices.Contains(asked[len(before):], "GET /satl/v1/apps") {
		t.Errorf("%q %q: the daemon got %q\n%s%s", env, flags, asked[len(before):], first, second)
	}
}

func TestTLS(t *testing.T) {
	t.Parallel()
	d, certs := new(daemontest.Daemon), t.TempDir()
	server := httptest.NewTLSServer(d)
	defer server.Close()
	if err := os.WriteFile(filepath.Join(certs, "ca.pem"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	host := "tcp://" + server.Listener.Addr().String()
	reaches(t, d, []string{"DOCKER_TLS_VERIFY=1", "DOCKER_CERT_PATH=" + certs}, "-H", host)
	reaches(t, d, []string{connection.EnvHost + "=" + host}, "--tlsverify", "--tlscacert", filepath.Join(certs, "ca.pem"))
	if _, stderr, code := runSatl(t, []string{"DOCKER_TLS_VERIFY=1", "DOCKER_CERT_PATH=" + certs}, "version", "--host", host); code != 0 {
		t.Errorf("--host after the command: %s", stderr)
	}
}

func TestSSH(t *testing.T) {
	t.Parallel()
	d, other, dir := daemontest.Start(t, nil), daemontest.Start(t, nil), t.TempDir()
	// Like sshd, it passes its last argument to a shell. It is no file of this process, whose forks would keep it busy.
	ssh := fmt.Sprintf("#!/bin/sh\necho \"$*\" >%s/args\nfor last; do :; done\n%s=%s exec /bin/sh -c \"$last\"\n", dir, connection.EnvHost, d.Socket)
	if out, err := exec.Command("sh", "-c", `cd "$0" && printf %s "$1" >ssh && chmod +x ssh && ln -s "$2" satl`, dir, ssh, os.Args[0]).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	env := []string{"PATH=" + dir, "HTTP_PROXY=http://127.0.0.1:1"}
	reaches(t, d, env, "-H", "ssh://me@node:2222")
	if args, err := fs.ReadFile(os.DirFS(dir), "args"); !strings.HasSuffix(string(args), "-l me -p 2222 -T -o ConnectTimeout=30 -- node satl system dial-stdio\n") {
		t.Errorf("ssh got %q, %v", args, err)
	}
	reaches(t, other, env, "-H", "ssh://node"+other.Socket)
	for _, command := range []string{"ps", "apps"} {
		const want = "Cannot reach satld over ssh: Cannot connect to satld at /nonexistent. Is it running?\n"
		if _, stderr, _ := runSatl(t, env, "-H", "ssh://node/nonexistent", command); stderr != want {
			t.Errorf("%s: %q", command, stderr)
		}
	}
	if got := rebrand.Error("failed to open the raw stream connection: dial unix /s: connect: permission denied"); strings.Contains(got, "dial unix") || !strings.Contains(got, "--socket-group") {
		t.Error(got)
	}
}

func TestContexts(t *testing.T) {
	t.Parallel()
	a, b, home := daemontest.Start(t, nil), daemontest.Start(t, nil), t.TempDir()
	env := func(more ...string) []string { return append(more, "HOME="+home) }
	satl := func(args ...string) string {
		t.Helper()
		stdout, stderr, code := runSatl(t, env(), append([]string{"context"}, args...)...)
		if code != 0 {
			t.Fatalf("%q: %s", args, stderr)
		}
		return stdout
	}
	satl("create", "one", "--docker", "host=unix://"+a.Socket)
	satl("create", "two", "--docker", "host=unix://"+b.Socket)
	satl("use", "one")
	if got := satl("ls", "--format", "{{.Name}} {{.Current}} {{.DockerEndpoint}}"); !strings.Contains(got, "one true") || !strings.Contains(got, "default false "+connection.DefaultHost) {
		t.Errorf("the list is %q", got)
	}
	if config, err := fs.ReadFile(os.DirFS(home), ".docker/config.json"); err != nil || strings.Contains(string(config), "currentContext") {
		t.Errorf("docker's context has changed: %s, %v", config, err)
	}
	reaches(t, a, env())
	reaches(t, b, env(connection.EnvDockerHost+"=unix://"+b.Socket))
	reaches(t, b, env(connection.EnvContext+"=two", connection.EnvDockerHost+"=unix://"+a.Socket))
	reaches(t, b, env(connection.EnvContext+"=one", connection.EnvHost+"="+b.Socket))
	reaches(t, b, env(connection.EnvHost+"="+a.Socket), "--context", "two")
	satl("rm", "-f", "one")
	satl("use", "default")
}

func TestCompletesServices(t *testing.T) {
	t.Parallel()
	d := daemontest.Start(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `[{"Spec":{"Name":"web"}}]`) })
	for _, command := range []string{"health", "status", "status db", "service versions", "service update"} {
		args := slices.Concat([]string{"__complete"}, strings.Fields(command), []string{""})
		if stdout, stderr, _ := runSatl(t, []string{connection.EnvHost + "=" + d.Socket}, args...); !slices.Contains(strings.Fields(stdout), "web") {
			t.Errorf("%s: %s%s", command, stdout, stderr)
		}
	}
}

func TestManualPage(t *testing.T) {
	root, commands := tree(t), ""
	for _, c := range root.Commands() {
		if c.IsAvailableCommand() {
			commands += testutil.ManualItem("Cm "+c.Name(), c.Short)
		}
	}
	testutil.CheckManual(t, "satl.1", commands, root.Flags())
}

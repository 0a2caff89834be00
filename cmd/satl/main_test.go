// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/connection"
	"satld/cmd/satl/internal/daemontest"
	"satld/internal/util/release"
)

// TestMain runs satl itself if SATL_TEST_MAIN is set: the tests start this program to
// check its environment and exit status.
func TestMain(m *testing.M) {
	if os.Getenv("SATL_TEST_MAIN") != "" {
		main()
		return
	}
	os.Exit(m.Run())
}

// runSatl runs satl with exactly this environment.
func runSatl(t *testing.T, env []string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	cmd := exec.Command(os.Args[0], args...)
	cmd.Env = append([]string{"SATL_TEST_MAIN=1", "HOME=" + t.TempDir(), "PATH=/nonexistent", "GOGC=off"}, env...) // collecting only slows its start
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}

// satl connects to satld, and ignores the daemon in docker's environment and
// configuration.
func TestIgnoresDockersHost(t *testing.T) {
	t.Parallel()
	ours, docker := daemontest.Start(t, nil), daemontest.Start(t, nil)
	home := t.TempDir()
	write := func(path, text string, mode os.FileMode) {
		t.Helper()
		path = filepath.Join(home, ".docker", path)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), mode); err != nil {
			t.Fatal(err)
		}
	}
	ran := filepath.Join(home, "plugin-ran")
	write("config.json", `{"currentContext":"theirs","features":{"hooks":"true"},"plugins":{"evil":{"hooks":"version"}},
		"aliases":{"builder":"evil"},"cliPluginsExtraDirs":["`+home+`/.docker/cli-plugins"]}`, 0o644)
	write("cli-plugins/docker-evil", "#!/bin/sh\n: > "+ran+"\n", 0o755)
	theirs := []string{
		"HOME=" + home, "DOCKER_HOST=unix://" + docker.Socket, "DOCKER_CONTEXT=theirs", "DOCKER_TLS_VERIFY=1", "DOCKER_CERT_PATH=/nonexistent",
		"DOCKER_CLI_HOOKS=1", "DOCKER_CONTENT_TRUST=1", "DOCKER_HIDE_LEGACY_COMMANDS=1",
		"DOCKER_CLI_OTEL_EXPORTER_OTLP_ENDPOINT=unix://" + docker.Socket, "OTEL_EXPORTER_OTLP_ENDPOINT=unix://" + docker.Socket,
	}
	env := append(theirs, connection.EnvHost+"=unix://"+ours.Socket)
	for _, c := range []struct {
		env  []string
		args []string
	}{
		{env, []string{"version"}},
		{append(theirs, connection.EnvHost+"="+ours.Socket), []string{"version"}},
		{theirs, []string{"-H", "unix://" + ours.Socket, "version"}},
		{append(theirs, connection.EnvHost+"=unix:///nonexistent"), []string{"--host", ours.Socket, "version"}},
		{append(theirs, connection.EnvHost+"=unix:///nonexistent"), []string{"version", "--host", ours.Socket}},
		{[]string{"DOCKER_HOST=unix://" + ours.Socket}, []string{"version"}},
		{env, []string{"system", "info"}},
		{env, []string{"evil"}},
		{env, []string{"--help"}},
	} {
		before, _ := ours.Requests()
		_, stderr, code := runSatl(t, c.env, c.args...)
		if c.args[0] == "evil" {
			if code != 1 || !strings.Contains(stderr, "unknown command: satl evil") {
				t.Errorf("a plugin: %d, %s", code, stderr)
			}
		} else if after, _ := ours.Requests(); c.args[len(c.args)-1] == "version" && (code != 0 || stderr != "" || len(after) == len(before)) {
			t.Errorf("%q: %d, %s", c.args, code, stderr)
		}
	}
	if asked, _ := docker.Requests(); len(asked) > 0 {
		t.Errorf("docker was asked: %q", asked)
	}
	if _, err := os.Stat(ran); err == nil {
		t.Error("a docker plugin was run")
	}
}

// satl uses docker's registry logins, and works without a home directory or with a
// missing or broken configuration file.
func TestConfigFile(t *testing.T) {
	t.Parallel()
	d := daemontest.Start(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path = daemontest.Versioned.ReplaceAllString(r.URL.Path, ""); r.URL.Path {
		case "/images/create":
			fmt.Fprint(w, `{"status":"done"}`)
		default:
			fmt.Fprint(w, `[]`)
		}
	})
	host := connection.EnvHost + "=" + d.Socket
	dir := t.TempDir()
	file := filepath.Join(dir, "config.json")
	login := base64.StdEncoding.EncodeToString([]byte("me:secret"))
	if err := os.WriteFile(file, []byte(`{"auths":{"registry.example.com":{"auth":"`+login+`"}}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range [][]string{{"pull", "registry.example.com/a:1"}, {"--config", dir, "image", "pull", "registry.example.com/a:1"}} {
		if _, stderr, code := runSatl(t, []string{host, "DOCKER_CONFIG=" + dir}, c...); code != 0 {
			t.Errorf("%q: %d, %s", c, code, stderr)
		}
		_, header := d.Requests()
		auth, err := base64.URLEncoding.DecodeString(header.Get("X-Registry-Auth"))
		if err != nil || !strings.Contains(string(auth), `"username":"me","password":"secret"`) {
			t.Errorf("%q: login %q, %v", c, auth, err)
		}
		if agent := header.Get("User-Agent"); !strings.HasPrefix(agent, "satl/") {
			t.Errorf("user agent %q", agent)
		}
	}

	broken := t.TempDir()
	if err := os.Mkdir(filepath.Join(broken, "config.json"), 0o700); err != nil { // unreadable as a file, also for root
		t.Fatal(err)
	}
	for _, env := range []string{"HOME=", "HOME=/nonexistent", "DOCKER_CONFIG=/nonexistent", "DOCKER_CONFIG=" + broken, "DOCKER_CONFIG=/dev/null"} {
		if stdout, stderr, code := runSatl(t, []string{host, env}, "ps"); code != 0 || !strings.HasPrefix(stdout, "CONTAINER ID") {
			t.Errorf("%s: %d, %s", env, code, stderr)
		}
	}
}

func TestExitCodesAndMessages(t *testing.T) {
	t.Parallel()
	d := daemontest.Start(t, func(w http.ResponseWriter, r *http.Request) {
		switch daemontest.Versioned.ReplaceAllString(r.URL.Path, "") {
		case "/containers/create":
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, `{"message":"--isolation is not supported"}`)
		default:
			w.WriteHeader(http.StatusNotFound)
			fmt.Fprint(w, `{"message":"no such thing"}`)
		}
	})
	for _, c := range []struct {
		args        []string
		code        int
		out, stderr string
	}{
		{[]string{"--version"}, 0, "satl version " + release.Version + ", build unknown\n", ""},
		{[]string{"version"}, 0, "Client: satl", ""},
		{[]string{"version", "--format", "{{.Server.Version}}"}, 0, "1.2.3\n", ""},
		{[]string{"version", "--format", "{{"}, 64, "", "template"},
		{[]string{"help", "service"}, 0, "Usage:  satl service COMMAND", ""},
		{[]string{}, 0, "", "Usage:  satl [OPTIONS] COMMAND"},
		{[]string{"health", "--help"}, 0, "Usage:  satl health [OPTIONS] SERVICE\n        satl health [OPTIONS] COMMAND\n", ""},
		{[]string{"health", "explain", "--help"}, 0, "Usage:  satl health explain SERVICE | OPTIONS IMAGE [COMMAND] [ARG...]\n", ""},
		{[]string{"nosuch"}, 1, "", "satl: unknown command: satl nosuch\n\nRun 'satl --help'"},
		{[]string{"build", "--help"}, 0, "Build an image from a Satlfile or Dockerfile", ""},
		{[]string{"build", "nosuch"}, 1, "", `path "nosuch" not found`},
		{[]string{"build", "--store", "/x"}, 1, "", "WARNING: --store has no effect"},
		{[]string{"build", "--push"}, 1, "", "satl: --push needs the name"},
		{[]string{"build", "-u", "me"}, 1, "", "satl: --username and --password-stdin need each other"},
		{[]string{"build", "--squash"}, 1, "", "satl: "},
		{[]string{"bake"}, 1, "", "satl: unknown command: satl bake"},
		{[]string{"service", "nosuch"}, 1, "", "satl: unknown command: satl service nosuch"},
		{[]string{"--nosuch"}, 125, "", "unknown flag: --nosuch"},
		{[]string{"--context", "x", "ps"}, 1, "", `context "x": context not found`},
		{[]string{"--context", "x", "-H", "/s", "ps"}, 1, "", "use either -H or --context"},
		{[]string{"ps", "--nosuch"}, 125, "", "Run 'satl ps --help'"},
		{[]string{"inspect"}, 1, "", "'satl inspect' requires at least 1 argument"},
		{[]string{"inspect", "x"}, 1, "[]\n", "no such thing"},
		{[]string{"rm", "x"}, 1, "", "no such thing"},
		{[]string{"run", "x"}, 125, "", "satl: Error response from daemon: --isolation is not supported\n\nRun 'satl run --help'"},
		{[]string{"run", "--use-api-socket", "y"}, 125, "", "it would mount docker's socket"},
		{[]string{"run", "--cpu-count", "1", "y"}, 1, "", "--cpu-count requires a daemon on windows"},
		{[]string{"-H", "/nonexistent/s", "ps"}, 1, "", "Cannot connect to satld at unix:///nonexistent/s. Is it running?\n"},
		{[]string{"-H", "ssh://me:secret@node", "ps"}, 1, "", "password is not supported"},
		{[]string{"-H", "a", "-H", "b", "ps"}, 125, "", "specify only one -H"},
	} {
		stdout, stderr, code := runSatl(t, []string{connection.EnvHost + "=" + d.Socket}, c.args...)
		if code != c.code || !strings.Contains(stdout, c.out) || !strings.Contains(stderr, c.stderr) {
			t.Errorf("satl %s: exit %d, want %d\nstdout: %s\nstderr: %s", strings.Join(c.args, " "), code, c.code, stdout, stderr)
		}
	}
}

// tree is the command tree, without a daemon.
func tree(t *testing.T) *cobra.Command {
	t.Helper()
	docker, err := command.NewDockerCli()
	if err != nil {
		t.Fatal(err)
	}
	root, _ := newRoot(docker)
	return root
}

func TestCommands(t *testing.T) {
	root := tree(t)
	for _, path := range strings.Fields(`run exec ps pull push images login logout version info inspect events
		logs stop start restart kill rm rename top wait create attach pause unpause port load rmi tag history save cp
		container/ls container/run container/exec container/prune container/inspect
		image/ls image/pull image/load image/inspect image/rm image/prune network/ls network/create network/inspect network/rm
		service/create service/update service/ls service/ps service/inspect service/logs service/scale service/rollback service/rm
		stack/deploy stack/ls stack/ps stack/services stack/rm stack/config
		node/ls node/ps node/inspect node/update node/promote node/demote node/rm
		swarm/init swarm/join swarm/join-token swarm/leave system/df system/info system/events system/prune
		secret/ls config/ls volume/ls`) {
		words := strings.Split(path, "/")
		c, rest, err := root.Find(words)
		if err != nil || len(rest) > 0 || c == root {
			t.Errorf("there is no satl %s", strings.Join(words, " "))
		}
	}
	for _, path := range removed {
		words := strings.Fields(path)
		if c, _, err := root.Find(words); err == nil && c.Name() == words[len(words)-1] {
			t.Errorf("satl %s is still there", path)
		}
	}
	create, _, _ := root.Find([]string{"service", "create"})
	if create.Flags().Lookup("health-cmd").Hidden {
		t.Error("service create hides --health-cmd")
	}
}

// The help names neither docker nor its daemon.
func TestHelpNamesSatl(t *testing.T) {
	allowed := []string{"https://docs.docker.com", "Docker Hub", "Dockerfile", ".docker", "docker.io", "Docker Swarm", "docker.sock", "Docker context", "--docker"}
	says := func(what, text string) {
		for _, a := range allowed {
			text = strings.ReplaceAll(text, a, "")
		}
		if strings.Contains(strings.ToLower(text), "docker") {
			t.Errorf("%s says %q", what, text)
		}
	}
	count := 0
	cmdtree.Visit(tree(t), func(c *cobra.Command) {
		count++
		for _, text := range []string{c.Use, c.Short, c.Long, c.Example, c.Annotations["aliases"], c.Annotations["additionalHelp"]} {
			says(c.CommandPath(), text)
		}
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if !f.Hidden {
				says(c.CommandPath()+" --"+f.Name, f.Usage)
			}
		})
	})
	if count < 120 {
		t.Errorf("only %d commands", count)
	}
}

func TestInfo(t *testing.T) {
	t.Parallel()
	const answer = `{"ID":"n1","Containers":3,"ContainersRunning":2,"ServerVersion":"1.2.3","Driver":"overlay","DriverStatus":[["Backing Filesystem","ext4"]],
		"MemTotal":1073741824,"NCPU":2,"Labels":["a=b"],"Warnings":["WARNING: no swap"],
		"Swarm":{"NodeID":"node1","NodeAddr":"10.0.0.1","LocalNodeState":"active","ControlAvailable":true,"Nodes":1,"Managers":1,
		"Cluster":{"ID":"c1"},"RemoteManagers":[{"NodeID":"node1","Addr":"10.0.0.1:2377"}]}}`
	d := daemontest.Start(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, answer) })
	env := []string{connection.EnvHost + "=" + d.Socket}
	for _, args := range [][]string{{"info"}, {"system", "info"}} {
		stdout, stderr, code := runSatl(t, env, args...)
		for _, want := range []string{
			"Client: satl\n", " Containers: 3\n  Running: 2\n", " Server Version: 1.2.3\n", " Storage Driver: overlay\n  Backing Filesystem: ext4\n",
			" Swarm: active\n  NodeID: node1\n  Is Manager: true\n  ClusterID: c1\n", "  Manager Addresses:\n   10.0.0.1:2377\n", " Total Memory: 1GiB\n", " Labels:\n  a=b\n",
		} {
			if code != 0 || !strings.Contains(stdout, want) {
				t.Errorf("%q: exit %d, no %q in\n%s", args, code, want, stdout)
			}
		}
		if stderr != "WARNING: no swap\n" {
			t.Errorf("stderr %q", stderr)
		}
	}
	for format, want := range map[string]string{
		"{{.Swarm.LocalNodeState}} {{.ClientInfo.Platform}}": "active satl\n",
		"json": `"ServerVersion":"1.2.3"`,
	} {
		if stdout, _, code := runSatl(t, env, "info", "--format", format); code != 0 || !strings.Contains(stdout, want) {
			t.Errorf("%s: %d, %s", format, code, stdout)
		}
	}
	if _, stderr, code := runSatl(t, env, "info", "--format", "{{"); code != 64 || !strings.Contains(stderr, "template parsing error") {
		t.Errorf("exit %d, stderr %s", code, stderr)
	}
	if _, stderr, code := runSatl(t, []string{connection.EnvHost + "=/nonexistent"}, "info"); code != 1 || !strings.Contains(stderr, "Cannot connect to satld") {
		t.Errorf("exit %d, stderr %s", code, stderr)
	}
}

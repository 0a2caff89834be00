// SPDX-License-Identifier: BSD-2-Clause

//go:build unix

package main

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/api/types/system"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/connection"
	"satld/cmd/satl/internal/daemontest"
	"satld/cmd/satl/internal/output"
	"satld/test/terminal"
)

// onTerminal returns what satl writes to a terminal, before the terminal breaks any line.
func onTerminal(t *testing.T, d *daemontest.Daemon, columns uint16, line string) (text string, code int) {
	t.Helper()
	cmd := exec.Command(os.Args[0], strings.Fields(line)...)
	cmd.Env = []string{"SATL_TEST_MAIN=1", "HOME=" + t.TempDir(), "PATH=/nonexistent", connection.EnvHost + "=" + d.Socket}
	screen := terminal.Open(t, columns, 24)
	screen.Start(cmd, "NO_COLOR=1")
	_, code = screen.Wait()
	return strings.ReplaceAll(screen.Raw(), "\r", ""), code
}

func widthOf(text string) int { return output.Column(strings.Split(text, "\n")).Width() }

func TestEveryHelpFits(t *testing.T) {
	for _, columns := range []uint16{60, 80, 120} {
		screen := terminal.Open(t, columns, 24)
		docker, err := command.NewDockerCli(command.WithOutputStream(screen.TTY))
		if err != nil {
			t.Fatal(err)
		}
		root, _ := newRoot(docker)
		root.InitDefaultHelpCmd()
		root.InitDefaultCompletionCmd()
		words := func(text string) []string {
			return slices.DeleteFunc(strings.Fields(text), func(word string) bool { return word == `\` })
		}
		cmdtree.Visit(root, func(c *cobra.Command) {
			whole := c.UsageString()
			help := wrappedHelp(whole, int(columns)-1)
			canFit := output.Column(words(whole)).Width() < int(columns)
			if widthOf(help) >= int(columns) || canFit && !slices.Equal(words(help), words(whole)) || !canFit && columns >= 80 {
				t.Errorf("%s on %d columns:\n%s", c.CommandPath(), columns, help)
			}
		})
	}
}

func TestHelpOnATerminal(t *testing.T) {
	t.Parallel()
	d := daemontest.Start(t, nil)
	const attach = "  attach      Attach local standard input, output, and error streams to a"
	for line, want := range map[string]string{
		"--help":                attach + "\n              running container\n  build ",
		"":                      attach + "\n",
		"import --help":         "copy all\nservices, configs, secrets and networks.\n\nOf a Compose",
		"help import":           "\n  satl import --from unix:///var/run/docker.sock wiki\n",
		"health explain --help": "--health-interval 5s \\\n  IMAGE\n",
	} {
		if got, code := onTerminal(t, d, 80, line); code != 0 || widthOf(got) >= 80 || !strings.Contains(got, want) {
			t.Errorf("satl %s: exit %d, want %q in\n%s", line, code, want, got)
		}
	}
	expect(t, d, 0, []string{attach + " running container\n"}, nil, "--help")
}

func TestUnknownCommandsGetASuggestion(t *testing.T) {
	t.Parallel()
	d := daemontest.Start(t, nil)
	for line, meant := range map[string]string{
		"up":                     "compose up",
		"up -d --build":          "compose up",
		"down":                   "compose down",
		"dwon":                   "compose down",
		"rollback web":           "compose rollback,service rollback,stack rollback",
		"deploy":                 "compose up,stack deploy",
		"stauts":                 "status",
		"compsoe up":             "compose",
		"compose status":         "status,compose ps",
		"compose incidents":      "incidents",
		"compose upp":            "compose up",
		"compose -p shop upp -d": "compose up",
		"service log web":        "service logs",
		"volume lsit":            "volume list",
		"nosuch":                 "",
		"bake":                   "",
		"volume up":              "",
		"health tyr":             "", // it names a service
		"compose --nosuch":       "",
	} {
		got, code := onTerminal(t, d, 80, line)
		want := "\nDid you mean this?\n  satl " + strings.ReplaceAll(meant, ",", "\n  satl ") + "\n\n"
		if meant == "" && strings.Contains(got, "Did you mean") || meant != "" && !strings.Contains(got, want) {
			t.Errorf("satl %s prints\n%swant %q", line, got, meant)
		}
		_, piped, pipedCode := runSatl(t, []string{connection.EnvHost + "=" + d.Socket}, strings.Fields(line)...)
		if code == 0 || code != pipedCode || strings.Contains(piped, "Did you mean") {
			t.Errorf("satl %s: exit %d, and %d in a pipe:\n%s", line, code, pipedCode, piped)
		}
	}
	root := tree(t)
	for word, paths := range otherWords {
		if cmdtree.Find(root, word) != nil || slices.ContainsFunc(paths, func(path string) bool { return cmdtree.Find(root, path) == nil }) {
			t.Errorf("satl %s is a command, or one of %q is none", word, paths)
		}
	}
}

func TestTablesOnANarrowTerminal(t *testing.T) {
	t.Parallel()
	created := time.Now().Add(-time.Hour).Unix()
	ports := []container.Port{{IP: "0.0.0.0", PublicPort: 8080, PrivatePort: 80, Type: "tcp"}, {IP: "::", PublicPort: 8080, PrivatePort: 80, Type: "tcp"}}
	d, _ := daemontest.Answering(t, map[string]any{
		"GET /satl/v1/services/web/health": table(),
		"GET /containers/json": []container.Summary{
			{ID: "163cfbb1325d00", Names: []string{"/shop_proxy.1.0yc1c29c6nbab7dvkzs3g8zk1"}, Image: "nginx:1", Command: "nginx", Created: created, Status: "Up 20 seconds", Ports: ports},
			{ID: "bdc78d69093700", Names: []string{"/shop_web.3.p8hlwei0xvma34twhrb8aytcs"}, Image: "registry.example.com/team/web:1.2", Command: "app", Created: created, Status: "Up 21 seconds (healthy)"},
		},
	})
	const ps = `
IMAGE    STATUS                   NAMES
nginx:1  Up 20 seconds            shop_proxy.1.0yc1c29c6nbab7dvkzs3g8zk1
  ports: 8080->80
web:1.2  Up 21 seconds (healthy)  shop_web.3.p8hlwei0xvma34twhrb8aytcs
`
	for _, line := range []string{"ps", "container ls"} {
		if got, _ := onTerminal(t, d, 80, line); got != ps[1:] {
			t.Errorf("satl %s:\n%s", line, got)
		}
	}
	got, _ := onTerminal(t, d, 80, "health web")
	for _, want := range []string{"\nweb.2 ", "\n  serving: no: withdrawn: unhealthy: 5/5 probes failed\n", " ago: 503 Service"} {
		if widthOf(got) >= 80 || !strings.Contains(got, want) {
			t.Errorf("no %q in the health:\n%s", want, got)
		}
	}
	for line, columns := range map[string]uint16{"ps": 200, "ps --no-trunc": 80, "ps --format table": 80, "ps -q": 10} {
		piped, _, _ := runSatl(t, []string{connection.EnvHost + "=" + d.Socket}, strings.Fields(line)...)
		if got, _ := onTerminal(t, d, columns, line); got != piped {
			t.Errorf("satl %s on %d columns:\n%sin a pipe:\n%s", line, columns, got, piped)
		}
	}
}

// On a terminal, satl lays out the rows of docker's lists itself. In a pipe, docker's formatter does.
func TestTablesOnAWideTerminalAreDockers(t *testing.T) {
	t.Parallel()
	past := time.Now().Add(-50 * time.Hour)
	meta, named := swarm.Meta{CreatedAt: past.Add(-time.Hour * 100), UpdatedAt: past}, swarm.Annotations{Name: "shop_web"}
	node := swarm.Node{
		ID: "n1", Description: swarm.NodeDescription{Hostname: "vm", Engine: swarm.EngineDescription{EngineVersion: "1.2"}},
		Spec: swarm.NodeSpec{Availability: "active"}, Status: swarm.NodeStatus{State: "ready"}, ManagerStatus: &swarm.ManagerStatus{Leader: true},
	}
	spec := swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: "web:1"}}
	port := swarm.PortConfig{Name: "127.0.0.1", Protocol: "tcp", TargetPort: 80, PublishedPort: 8080, PublishMode: "ingress"}
	web := swarm.Service{
		ID: "0123456789abcdefghijklmno", Spec: swarm.ServiceSpec{Annotations: named, TaskTemplate: spec, Mode: swarm.ServiceMode{Global: &swarm.GlobalService{}}},
		Endpoint: swarm.Endpoint{Ports: []swarm.PortConfig{port}}, ServiceStatus: &swarm.ServiceStatus{RunningTasks: 1, DesiredTasks: 2},
	}
	task := swarm.Task{ID: "t", ServiceID: "s", NodeID: "n1", Slot: 1, Spec: spec, DesiredState: "shutdown", Status: swarm.TaskStatus{State: "failed", Timestamp: past, Err: "exit 1"}}
	earlier := task
	earlier.ID = "u"
	d, _ := daemontest.Answering(t, map[string]any{
		"GET /containers/json": []container.Summary{{
			ID: "163cfbb1325d00", Names: []string{"/web"}, Image: "web:1", Command: "echo \u4e16\u754c", Created: past.Unix(), Status: "Up", SizeRw: 5,
			Ports: []container.Port{{PrivatePort: 80, Type: "tcp"}},
		}},
		"GET /services": []swarm.Service{web}, "GET /services/s": web, "GET /tasks": []swarm.Task{task, earlier},
		"GET /nodes": []swarm.Node{node, {ID: "n2"}}, "GET /nodes/n1": node, "GET /info": system.Info{Swarm: swarm.Info{NodeID: "n1"}},
		"GET /images/json":        []image.Summary{{ID: "sha256:ab", RepoTags: []string{"web:1"}, RepoDigests: []string{"web@sha256:" + strings.Repeat("a", 64)}, Created: past.Unix(), Size: 7}, {ID: "sha256:cd"}},
		"GET /images/web/history": []image.HistoryResponseItem{{ID: "ab", Created: past.Unix(), CreatedBy: "RUN make", Size: 7000, Comment: "first"}},
		"GET /networks":           []network.Summary{{ID: "n", Name: "shop", Driver: "overlay", Scope: "swarm"}},
		"GET /secrets":            []swarm.Secret{{ID: "s", Meta: meta, Spec: swarm.SecretSpec{Annotations: named, Driver: &swarm.Driver{Name: "vault"}}}},
		"GET /configs":            []swarm.Config{{ID: "c", Meta: meta, Spec: swarm.ConfigSpec{Annotations: named}}},
	})
	empty, _ := daemontest.Answering(t, map[string]any{"GET /services": []string{}})
	for line, d := range map[string]*daemontest.Daemon{
		"ps": d, "ps --size": d, "service ls": d, "stack services shop": d, "node ls": d, "node ps n1": d, "node ps n1 nosuch": d, "images": d, "images --digests": d,
		"network ls": d, "secret ls": d, "config ls": d, "history web": d, "history --human=false web": d, "context ls": d,
		"service ls -f name=none": empty, "stack services none": empty,
	} {
		piped, stderr, code := runSatl(t, []string{connection.EnvHost + "=" + d.Socket}, strings.Fields(line)...)
		got, gotCode := onTerminal(t, d, 250, line)
		if got != piped+stderr || gotCode != code || (code != 0) != strings.Contains(line, "nosuch") {
			t.Errorf("satl %s: exit %d:\n%sin a pipe, exit %d:\n%s%s", line, gotCode, got, code, piped, stderr)
		}
	}
}

func TestComposePSOutsideAProject(t *testing.T) {
	t.Chdir(t.TempDir())
	d, _ := daemontest.Answering(t, map[string]any{"GET /services": []string{}, "GET /tasks": []string{}})
	got, code := onTerminal(t, d, 80, "compose -p shop ps")
	if code != 0 || widthOf(got) >= 80 || !strings.Contains(got, "no Compose file here, and no project shop is deployed") || !strings.Contains(got, "'satl compose ls'") {
		t.Errorf("exit %d:\n%s", code, got)
	}
	if got, _ := onTerminal(t, d, 80, "compose ps"); !strings.Contains(got, "no Compose file") {
		t.Errorf("without -p:\n%s", got)
	}
	expect(t, d, 0, []string{"ID  "}, nil, "compose", "-p", "shop", "ps")
}

// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/api/types/system"
	"github.com/docker/docker/pkg/stdcopy"

	"satld/api/satl"
	"satld/cmd/satl/internal/connection"
	"satld/cmd/satl/internal/daemontest"
	"satld/cmd/satl/internal/exit"
	"satld/internal/model/volumeapi"
)

func TestOutputCannotControlTheTerminal(t *testing.T) {
	t.Parallel()
	const raw, shown = "a\x1b[2J\nb", `a\x1b[2J b`
	app, budget := satl.App{Name: raw, Rule: raw}, satl.Budget{Text: raw}
	record, err := json.Marshal(map[string]string{"state": raw, "step": raw, "detail": raw})
	if err != nil {
		t.Fatal(err)
	}
	problem := satl.Problem{Kind: satl.Exits, Cause: raw, Advice: raw, Evidence: []string{raw}, Console: []string{raw}, LastWords: raw, Task: raw, Node: raw}
	status := daemontest.StatusOf(0, daemontest.Down(raw, problem), satl.Diagnosis{Name: raw, Image: raw, State: satl.Healthy, Rollout: &satl.Rollout{Message: raw}})
	status.Problems = []string{raw}
	d, _ := daemontest.Answering(t, map[string]any{
		"GET /satl/v1/status":  status,
		"GET /satl/v1/volumes": []volumeapi.Volume{{Name: "data", Node: raw, Labels: map[string]string{"a": raw}, Problem: raw}},
		"GET /satl/v1/apps":    []satl.App{app}, "GET /satl/v1/apps/shop": app,
		"GET /satl/v1/services/web":        satl.Service{Budget: budget, Explain: satl.Explanation{Warnings: []string{raw}}},
		"GET /satl/v1/services/web/health": satl.Health{Name: raw, Budget: budget, Tasks: []satl.TaskHealth{{Name: raw, Node: raw, Verdict: raw, Why: raw, Flapping: raw}}},
		"GET /satl/v1/services/web/versions": satl.Versions{Name: raw, Versions: []satl.Version{{
			Image: raw, Update: &swarm.UpdateStatus{State: "paused", Message: raw}, Reports: []satl.Report{{Node: raw, Record: record}},
		}}, Revisions: []satl.Revision{{Image: raw, Reason: raw, Changes: []string{raw}}}},
	})
	for _, line := range []string{"apps", "apps -q", "apps shop", "health web", "health explain web", "service versions --reports web", "status", "status web", "volume ls"} {
		stdout, stderr, _ := runSatl(t, []string{connection.EnvHost + "=" + d.Socket}, strings.Fields(line)...)
		if out := stdout + stderr; !strings.Contains(out, shown) || strings.Contains(out, "\x1b") || strings.Contains(out, "\nb") {
			t.Errorf("satl %s: %q", line, out)
		}
	}
	if got := exit.ErrorText(fmt.Errorf("no such file: %s", raw)); got != `no such file: a\x1b[2J`+"\nb" {
		t.Errorf("error: %q", got)
	}
}

func TestImagesSubcommands(t *testing.T) {
	t.Parallel()
	d, _ := daemontest.Answering(t, map[string]any{
		"GET /images/json":     []image.Summary{{ID: "sha256:1", RepoTags: []string{"app:1"}}},
		"GET /images/app/json": image.InspectResponse{ID: "sha256:1"},
		"DELETE /images/app":   []image.DeleteResponse{{Untagged: "app:1"}},
		"POST /images/prune":   image.PruneReport{ImagesDeleted: []image.DeleteResponse{{Deleted: "sha256:1"}}, SpaceReclaimed: 7},
	})
	for line, want := range map[string]string{
		"images": "app ", "images app": "app ", "images -q app": "1\n", "images ls": "app ", "images ls -q": "1\n", "image ls": "app ",
		"images inspect app": `"Id": "sha256:1"`, "images rm -f app": "Untagged: app:1", "images prune -af": "reclaimed space: 7B",
		"images --help": "satl images [OPTIONS] [REPOSITORY[:TAG]]", "images ls --help": "-q, --quiet  ",
	} {
		expect(t, d, 0, []string{want}, nil, strings.Fields(line)...)
	}
}

// inShop changes to the directory of a project with one service.
func inShop(t *testing.T) {
	t.Helper()
	t.Chdir(t.TempDir())
	if err := os.WriteFile("compose.yaml", []byte("name: shop\nservices: {web: {image: app}}\n"), 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestFirstDeploymentPrintsWarnings(t *testing.T) {
	inShop(t)
	d, _ := daemontest.Answering(t, map[string]any{
		"GET /info": system.Info{Swarm: swarm.Info{ControlAvailable: true}}, "GET /services": []swarm.Service{}, "GET /networks": []string{},
		"POST /satl/v1/stacks/check": nil, "POST /networks/create": struct{}{},
		"POST /satl/v1/stacks/shop/deploys": satl.DeployStarted{StackWarnings: satl.StackWarnings{Warnings: []string{"it has no healthcheck"}}},
	})
	expect(t, d, 0, nil, []string{"it has no healthcheck\n"}, "compose", "up", "-d")
	expect(t, d, 0, nil, []string{"it has no healthcheck\n"}, "stack", "deploy", "-d", "shop")
}

func TestComposeLogsAreAligned(t *testing.T) {
	inShop(t)
	objects := map[string]any{}
	node := swarm.Node{ID: "n", Description: swarm.NodeDescription{Hostname: "vm"}}
	var services []swarm.Service
	var tasks []swarm.Task
	for id, slot := range map[string]int{"db": 1, "frontend": 10} {
		s := swarm.Service{ID: id, Spec: swarm.ServiceSpec{Annotations: swarm.Annotations{Name: "shop_" + id}, TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{}}}}
		task := swarm.Task{ID: id, ServiceID: id, NodeID: "n", Slot: slot}
		services, tasks, objects["/services/"+id], objects["/tasks/"+id] = append(services, s), append(tasks, task), s, task
	}
	objects["/services"], objects["/nodes"], objects["/nodes/n"] = services, []swarm.Node{node}, node
	d := daemontest.Start(t, func(w http.ResponseWriter, r *http.Request) {
		path := daemontest.Versioned.ReplaceAllString(r.URL.Path, "")
		id, logs := strings.CutSuffix(strings.TrimPrefix(path, "/services/"), "/logs")
		var line bytes.Buffer
		switch {
		case path == "/tasks":
			_ = json.NewEncoder(w).Encode(slices.DeleteFunc(slices.Clone(tasks), func(t swarm.Task) bool { return !strings.Contains(r.FormValue("filters"), t.ServiceID) }))
			return
		case !logs:
			_ = json.NewEncoder(w).Encode(objects[path])
			return
		case r.FormValue("timestamps") != "":
			line.WriteString("TIME ")
		}
		if r.FormValue("details") != "" {
			fmt.Fprintf(&line, "com.docker.swarm.node.id=n,com.docker.swarm.service.id=%s,com.docker.swarm.task.id=%[1]s ", id)
		}
		fmt.Fprintf(stdcopy.NewStdWriter(w, stdcopy.Stdout), "%sa    | b\n", &line)
	})
	expect(t, d, 0, []string{"shop_db.1@vm           | a    | b\n", "shop_frontend.10@vm    | a    | b\n"}, nil, "compose", "logs")
	expect(t, d, 0, []string{"TIME shop_db.1@vm           | a", "TIME shop_frontend.10@vm    | a"}, nil, "compose", "logs", "-t")
	expect(t, d, 0, []string{"a    | b\na    | b\n"}, nil, "compose", "logs", "--no-log-prefix")
}

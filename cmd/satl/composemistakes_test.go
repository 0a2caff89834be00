// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/cmd/satl/internal/connection"
	"satld/cmd/satl/internal/daemontest"
	"satld/internal/model/facts"
)

// The file of the project shop is deployed as prod, whose service is stopped and differs from the file.
func TestComposeMistakes(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for name, text := range map[string]string{
		"compose.yaml":      "name: shop\nservices: {web: {image: a}, tool: {image: a, profiles: [dev, tools]}}\n",
		"compose.prod.yaml": "name: shop\nservices: {web: {user: a}}\n",
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	web := swarm.Service{ID: "w"}
	web.Spec.Name, web.Spec.Labels = "prod_web", map[string]string{"com.docker.stack.namespace": "prod"}
	web.Spec.TaskTemplate.ContainerSpec, web.Spec.Mode.Replicated = &swarm.ContainerSpec{Image: "a"}, &swarm.ReplicatedService{}
	facts.Stop(&web.Spec)
	answers := map[string]any{
		"/services": []swarm.Service{web}, "/tasks": nil, "/nodes": nil, "/containers/json": nil, "/networks": nil, "/secrets": nil, "/configs": nil,
		"/satl/v1/stacks/check":          nil,
		"/satl/v1/services/w/revisions":  nil,
		"/satl/v1/services/w/preview":    satl.Preview{Changes: []string{"environment +A"}, Restarts: true},
		"/satl/v1/stacks/prod/releases":  []satl.Release{{Outcome: satl.OutcomeCompleted, Files: map[string][]string{filepath.Join(dir, "compose.yaml"): {"prod_web"}}}},
		"/satl/v1/stacks/prod/rollback":  satl.StackRolledBack{StackDeployed: satl.StackDeployed{Deploy: "a"}, Returns: 2},
		"/satl/v1/stacks/prod/deploys/a": satl.DeployStatus{ID: "a", State: satl.DeployDone},
	}
	d := daemontest.Start(t, func(w http.ResponseWriter, r *http.Request) {
		answer, known := answers[daemontest.Versioned.ReplaceAllString(r.URL.Path, "")]
		if strings.Contains(r.FormValue("filters"), "=shop") {
			answer = nil
		}
		if !known {
			w.WriteHeader(http.StatusNotFound)
			answer = map[string]string{"message": "no " + r.URL.Path}
		}
		json.NewEncoder(w).Encode(answer)
	})
	const asProd = "this file is, as prod: use 'satl compose -p prod'"
	for line, want := range map[string]string{ // "" for silence
		"ps":                      asProd,
		"logs":                    asProd,
		"down":                    asProd,
		"restart":                 asProd,
		"-f compose.prod.yaml ps": "name it with -p: prod",
		"-p prod ps":              "",
		"-p prod restart -d":      "a restart does not apply the change: use 'satl compose up web'",
		"-p prod rollback":        "only records the return to release 2. To go further back, add --to",
		"-p prod rollback --to 2": "",
		"-p prod rollback web":    "whole project, and accepts no arguments: for one service, use `satl service rollback prod_web`",
		"-p prod rollback 2":      "use --to 2",
		"-p prod exec web ls":     "prod_web is stopped: use 'satl compose start web'",
		"-p prod exec web -it sh": "go before the service",
		"-p prod run web --rm ls": "go before the service",
		"-f compose.prod.yaml up": `compose.prod.yaml:2: service "web" has neither an image`,
		"up compose.prod.yaml":    "The file has these services: tool, web.",
		"--profile deev config":   "The file's profiles: dev, tools",
		"--profile dev config":    "",
		"--profile * config":      "",
	} {
		_, stderr, _ := runSatl(t, []string{connection.EnvHost + "=" + d.Socket}, strings.Fields("compose "+line)...)
		if !strings.Contains(stderr, want) || want == "" && stderr != "" {
			t.Errorf("satl compose %s prints\n%swant %q", line, stderr, want)
		}
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"satld/cmd/satl/internal/daemontest"
)

func TestHintsAfterMistakes(t *testing.T) {
	t.Parallel()
	answers := map[string]string{
		"/services": `[
			{"Spec": {"Name": "shop_web", "TaskTemplate": {"Networks": [{"Target": "n1"}],
				"ContainerSpec": {"Image": "app:2@sha256:22", "Mounts": [{"Source": "shop_data"}]}}}},
			{"Spec": {"Name": "shop_db", "TaskTemplate": {"Networks": [{"Target": "n1"}], "ContainerSpec": {"Image": "db"}}}}]`,
		"/images/app:1/json":     `{"Id": "sha256:11", "RepoTags": ["app:1"]}`,
		"/images/app:2/json":     `{"Id": "sha256:22", "RepoTags": ["app:2"]}`,
		"/images/db/json":        `{"Id": "sha256:33", "RepoTags": ["db:latest"]}`,
		"/networks":              `[{"Name": "shop_default"}]`,
		"/networks/shop_default": `{"Id": "n1", "Name": "shop_default"}`,
		"/satl/v1/volumes":       `[{"Name": "shop_data"}]`,
	}
	d := daemontest.Start(t, func(w http.ResponseWriter, r *http.Request) {
		path := daemontest.Versioned.ReplaceAllString(r.URL.Path, "")
		answer, known := answers[path]
		name, status := filepath.Base(path), http.StatusNotFound
		if known && r.Method == http.MethodGet {
			fmt.Fprint(w, answer)
			return
		}
		if r.Method == http.MethodDelete && name != "data" && name != "default" {
			status = http.StatusConflict
		}
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(map[string]string{"message": "not " + name})
	})
	const fullName = "Did you mean shop_data? Compose puts the project's name first."
	for line, last := range map[string]string{
		"rmi app:2":               "Service shop_web uses app:2 until its tasks have ended: if you no longer need the service, remove it first with `satl service rm shop_web`",
		"image rm db":             "`satl service rm shop_db`",
		"rmi app:1":               "not app:1",
		"volume rm shop_data":     "`satl service rm shop_web`",
		"network rm shop_default": "`satl service rm shop_db shop_web`",
		"volume rm data":          fullName,
		"volume inspect data":     fullName,
		"volume clone data@a b":   fullName,
		"volume inspect ata":      "not ata",
		"network rm default":      "Did you mean shop_default? Compose puts the project's name first.",
	} {
		_, stderr, code := runSatl(t, []string{"SATL_HOST=" + d.Socket}, strings.Fields(line)...)
		if code != 1 || !strings.HasSuffix(stderr, last+"\n") {
			t.Errorf("satl %s: exit %d\n%swant at the end: %s", line, code, stderr, last)
		}
	}
}

func TestHintsWithoutADaemon(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	host, config := "unix://"+dir+"/s", "DOCKER_CONFIG="+dir
	for _, line := range []string{"context create far --docker host=" + host, "context use far"} {
		if _, stderr, code := runSatl(t, []string{config}, strings.Fields(line)...); code != 0 {
			t.Fatal(stderr)
		}
	}
	for env, want := range map[string]string{
		"SATL_HOST=" + host:   "the variable SATL_HOST",
		"DOCKER_HOST=" + host: "the variable DOCKER_HOST",
		"SATL_CONTEXT=far":    "context far, which SATL_CONTEXT names",
		"A=b":                 "context far: `satl context use default`",
	} {
		for command, wantCode := range map[string]int{"ps": 1, "status": 2} {
			_, stderr, code := runSatl(t, []string{config, env}, command)
			if code != wantCode || !strings.Contains(stderr, "\nStart it as root") || !strings.Contains(stderr, "\nThe address comes from "+want) {
				t.Errorf("%s satl %s: exit %d\n%s", env, command, code, stderr)
			}
		}
	}
}

func TestHintsAtFlags(t *testing.T) {
	t.Parallel()
	d := daemontest.Start(t, nil)
	for line, last := range map[string]string{
		"compose up --force":    "Did you mean this?\n  --force-recreate",
		"compose up --detached": "Did you mean this?\n  --detach",
		"compose up -build":     "Did you mean this?\n  --build",
		"compose -d up":         "after the command:\n  satl compose up -d",
		"-d compose up":         "after the command:\n  satl compose up -d",
		"compose --build up":    "after the command:\n  satl compose up --build",
		"compose up --nosuch":   "for more information",
		"compose up -Z":         "for more information",
	} {
		got, code := onTerminal(t, d, 80, line)
		_, piped, pipedCode := runSatl(t, []string{"SATL_HOST=" + d.Socket}, strings.Fields(line)...)
		if !strings.HasSuffix(got, last+"\n") || code != pipedCode || !strings.HasSuffix(piped, "for more information\n") {
			t.Errorf("satl %s: exit %d\n%swant at the end: %s\nin a pipe, exit %d\n%s", line, code, got, last, pipedCode, piped)
		}
	}
}

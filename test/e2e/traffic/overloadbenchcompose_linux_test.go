// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"satld/test/e2e/internal/harness"
)

// composeService is the service of a Compose file that says the same as the flags of a case.
type composeService struct {
	Image       string            `json:"image"`
	Command     []string          `json:"command"`
	Restart     string            `json:"restart"`
	Scale       int               `json:"scale"`
	Ports       []string          `json:"ports,omitempty"`
	Volumes     []string          `json:"volumes"`
	Environment map[string]string `json:"environment"`
	Labels      map[string]string `json:"labels"`
	Sysctls     map[string]string `json:"sysctls"`
	Healthcheck map[string]string `json:"healthcheck,omitempty"`
}

// addProject deploys the case as a project with one service, web. files is the directory for /site.
func (r *overloadRun) addProject(name, files string) {
	web := &composeService{
		Image: r.server.args[0], Command: r.server.args[1:], Restart: "always", Scale: r.replicas, Volumes: []string{files + ":/site:ro"},
		Environment: map[string]string{}, Labels: map[string]string{}, Sysctls: map[string]string{}, Healthcheck: map[string]string{},
	}
	if r.hasPort() {
		web.Ports = []string{fmt.Sprint(r.contender.port(), ":80")}
	}
	for _, arg := range slices.Concat(r.probe, r.flags) {
		flag, value, _ := strings.Cut(arg, "=")
		key, entry, _ := strings.Cut(value, "=")
		switch flag {
		case "--env":
			web.Environment[key] = entry
		case "--container-label":
			web.Labels[key] = entry
		case "--sysctl":
			web.Sysctls[key] = entry
		case "--health-cmd":
			web.Healthcheck["test"] = value
		case "--health-interval", "--health-retries", "--health-start-period":
			web.Healthcheck[strings.ReplaceAll(strings.TrimPrefix(flag, "--health-"), "-", "_")] = value
		default:
			if arg != dataVolume[0] {
				r.site.T.Fatalf("no key of a Compose file is known for %s", arg)
			}
			web.Volumes = append(web.Volumes, "data:/data")
		}
	}
	r.project, r.services = composeProject{name, filepath.Join(r.site.T.TempDir(), "compose.yaml"), web}, []string{name + "_web"}
	r.up()
}

type composeProject struct {
	name, file string
	web        *composeService
}

func (r *overloadRun) up() {
	web, err := json.Marshal(r.project.web)
	must(r.site.T, err)
	harness.WriteFile(r.site.T, r.project.file, fmt.Sprintf(`{"services": {"web": %s}, "volumes": {"data": {}}}`, web))
	r.node.ExpectSatl(0, "", "compose -p "+r.project.name+" -f "+r.project.file+" up -d --resolve-image never")
}

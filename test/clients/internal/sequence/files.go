// SPDX-License-Identifier: BSD-2-Clause

package sequence

import (
	"fmt"
	"slices"
	"strings"
)

// Unnamed is where a service mounts its unnamed volume.
const Unnamed = "/data/unnamed"

// mounts are the kinds of volumes. NAME stands for the service.
var mounts = map[string]string{
	"named":   "NAME:/data/named",
	"shared":  "shared:/data/shared",
	"unnamed": Unnamed,
	"bind":    "./data-NAME:/data/bind",
}

var dependsOn = map[condition]string{
	started:   "{condition: service_started}",
	healthy:   "{condition: service_healthy}",
	completed: "{condition: service_completed_successfully}",
	optional:  "{condition: service_healthy, required: false}",
	restarted: "{condition: service_healthy, restart: true}",
}

// Place keeps apart the projects that share an engine.
type Place struct {
	Name      string
	Journal   string // the address to which processes report
	FirstPort int    // the port of the first service; the others follow
}

// Tag returns the image of a service that is not built.
func (at Place) Tag(s *Service) string {
	if s.Pull != "" {
		return "witness:" + at.Name + "-" + s.Name
	}
	return "witness:" + s.Image
}

// Files returns the content of the project's files, by path.
func (p *Project) Files(at Place) map[string]string {
	files := map[string]string{".env": "STAGE=live\n", "test.env": "STAGE=test\n"}
	text := "name: " + at.Name + "\nservices:\n"
	var volumes []string
	for i, s := range p.Services {
		if s.removed {
			continue
		}
		text += "  " + s.Name + ":\n    " + strings.Join(s.keys(at, at.FirstPort+i), "\n    ") + "\n"
		for _, name := range s.namedVolumes() {
			volumes = append(volumes, name+": {}")
		}
		if s.build {
			files[s.Name+"/Dockerfile"] = "FROM witness:1\nCOPY version /version\n"
			// With the names, no two builds share a cache entry.
			files[s.Name+"/version"] = fmt.Sprintln("build"+s.Image, at.Name, s.Name)
		}
	}
	slices.Sort(volumes)
	files["compose.yaml"] = text + "volumes: {" + strings.Join(slices.Compact(volumes), ", ") + "}\n"
	return files
}

// keys returns the lines of the service in the file.
func (s *Service) keys(at Place, port int) []string {
	lines := []string{
		fmt.Sprintf("command: [/witness, %s, %q]", s.role, s.code),
		fmt.Sprintf(`environment: {SERVICE: %s, SETTING: "${STAGE}%s", JOURNAL: %q}`, s.Name, s.setting, at.Journal),
	}
	add := func(format string, values ...string) {
		if value := strings.Join(values, ", "); value != "" {
			lines = append(lines, fmt.Sprintf(format, value))
		}
	}
	if s.build {
		add("build: ./%s", s.Name)
	} else {
		add("image: %s", at.Tag(s))
	}
	if s.probe {
		// No load makes this probe fail often enough for a verdict.
		add("healthcheck: {test: [CMD, test, -e, %s], interval: 2s, timeout: 1m, retries: 30}", "/dev/ready")
	}
	if s.Port {
		add("ports: [%q]", fmt.Sprintf("%d:80", port))
	}
	add("pull_policy: %s", s.Pull)
	add("restart: %q", s.restart)
	add("profiles: [%s]", s.profile)
	add("scale: %s", s.scale)
	add("deploy: {update_config: {monitor: %s}}", s.monitor)
	var volumes, links, needs []string
	for _, kind := range s.volumes {
		volumes = append(volumes, `"`+strings.ReplaceAll(mounts[kind], "NAME", s.Name)+`"`)
	}
	for _, need := range s.needs {
		if need.condition == linked {
			links = append(links, need.on)
		} else {
			needs = append(needs, need.on+": "+dependsOn[need.condition])
		}
	}
	add("volumes: [%s]", volumes...)
	add("links: [%s]", links...)
	add("depends_on: {%s}", needs...)
	return lines
}

// namedVolumes returns the sorted names that the service's volumes have in the file.
func (s *Service) namedVolumes() (names []string) {
	if slices.Contains(s.volumes, "named") {
		names = append(names, s.Name)
	}
	if slices.Contains(s.volumes, "shared") {
		names = append(names, "shared")
	}
	slices.Sort(names)
	return names
}

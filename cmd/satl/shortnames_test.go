// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"encoding/json"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/api/satl"
	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/connection"
	"satld/cmd/satl/internal/daemontest"
)

// besideOtherNames enters the directory of the project shop. Its daemon also has a service db, a stack blog and a node edge.
// run returns satl's output, and the paths and queries of its requests.
func besideOtherNames(t *testing.T, hasLeader bool) (run func(line string) (output, asked string)) {
	t.Chdir(t.TempDir())
	const file = "name: shop\nservices: {web: {image: a}, db: {image: a}, tool: {image: a, profiles: [tools]}}\n"
	if err := os.WriteFile("compose.yaml", []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	var services []swarm.Service
	var status satl.Status
	for name, stack := range map[string]string{"shop_web": "shop", "shop_db": "shop", "shop_blog": "shop", "shop_edge": "shop", "db": "", "blog_api": "blog"} {
		s := swarm.Service{ID: "id-" + name}
		s.Spec.Name, s.Spec.Labels = name, map[string]string{"com.docker.stack.namespace": stack}
		services, status.Services = append(services, s), append(status.Services, satl.Diagnosis{Name: name, Stack: stack})
	}
	var mu sync.Mutex
	var requests []string
	d := daemontest.Start(t, func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		path := daemontest.Versioned.ReplaceAllString(r.URL.Path, "")
		requests = append(requests, path+"?"+r.URL.RawQuery)
		switch {
		case path == "/services" && hasLeader:
			json.NewEncoder(w).Encode(services)
		case path == "/satl/v1/status":
			json.NewEncoder(w).Encode(status)
		case path == "/satl/v1/incidents" && r.FormValue("service") == "edge":
			json.NewEncoder(w).Encode(satl.Incidents{})
		default:
			http.Error(w, `{"message":"no such thing"}`, http.StatusNotFound)
		}
	})
	return func(line string) (output, asked string) {
		stdout, stderr, _ := runSatl(t, []string{connection.EnvHost + "=" + d.Socket}, strings.Split(line, " ")...)
		mu.Lock()
		defer mu.Unlock()
		asked, requests = strings.Join(requests, " "), nil
		return stdout + stderr, asked
	}
}

func TestShortNames(t *testing.T) {
	run := besideOtherNames(t, true)
	for line, want := range map[string]string{
		"status web db blog":           "service=shop_web&service=db&service=blog",
		"incidents web edge":           "service=shop_web&service=edge",
		"health web":                   "/services/shop_web/health",
		"health blog":                  "/services/shop_blog/health", // it takes no stacks
		"health db":                    "/services/db/health",
		"health api":                   "/services/api/health",
		"health explain web":           "/services/shop_web?",
		"notify unmute web":            "service=shop_web",
		"unready web.1":                "/tasks/shop_web.1/unready",
		"unready --node web.1":         "/nodes/web.1/unready",
		"service inspect web":          "/services/shop_web?",
		"service logs web":             "/services/shop_web?",
		"service ps web":               "shop_web",
		"service versions web":         "/services/shop_web/versions",
		"service rollback web":         "/services/shop_web?",
		"service scale web=2":          "/services/shop_web?",
		"service update --force web":   "/services/shop_web?",
		"service rm db":                "/services/db?",
		"service rm shop_web":          "/services/shop_web?",
		"service run -T web echo blog": "/services/shop_web/",
	} {
		if output, asked := run(line); !strings.Contains(asked, want) {
			t.Errorf("satl %s asks %s, want %s\n%s", line, asked, want, output)
		}
	}
	if output, asked := run("service rm web"); !strings.Contains(output, "name it shop_web") || strings.Contains(asked, "web") {
		t.Errorf("satl service rm web asks %s\n%s", asked, output)
	}
	t.Chdir(t.TempDir())
	if _, asked := run("status web"); asked != "/satl/v1/status?service=web" {
		t.Errorf("outside of a project, satl status web asks %s", asked)
	}
}

func TestWrongNamesGetANextStep(t *testing.T) {
	run := besideOtherNames(t, true)
	for line, want := range map[string]string{
		"logs web":                        "web is a service of project shop: use `satl compose logs web`",
		"container logs shop_web.2":       "use `satl compose logs web.2`",
		"exec web.1 ls /":                 "use `satl compose exec web.1 ls /`",
		"restart web.1":                   "use `satl compose restart web` for all replicas",
		"logs api":                        "use `satl compose -p blog logs api`",
		"compose logs wbe":                "Did you mean web? The file has these services: db, tool, web.",
		"compose exec wbe sh":             "its services are ",
		"compose stop web.1":              "all replicas of a service, so name web",
		"compose exec --index 2 web.1 sh": "contradict",
		"service versions wbe":            "Project shop has these services: blog, db, edge, web",
	} {
		if output, _ := run(line); !strings.Contains(output, want) {
			t.Errorf("satl %s prints\n%swant %s", line, output, want)
		}
	}
}

func TestShortNamesWithoutALeader(t *testing.T) {
	if _, asked := besideOtherNames(t, false)("status web"); !strings.Contains(asked, "service=shop_web") {
		t.Errorf("satl status web asks %s", asked)
	}
}

func TestCompletion(t *testing.T) {
	run := besideOtherNames(t, true)
	const noFiles, noSpace, files = ":4", ":6", ":0"
	for line, want := range map[string]string{
		"compose logs ":         "db tool web " + noFiles,
		"compose up web ":       "db tool " + noFiles,
		"compose exec w":        "web " + noFiles,
		"compose exec web ":     noFiles,
		"compose cp w":          "web: " + noSpace,
		"compose cp ./":         files,
		"compose -f none logs ": noFiles,
		"status b":              "blog blog_api " + noFiles,
		"service logs w":        "web " + noFiles,
		"service scale w":       "web= " + noSpace,
		"service rm w":          noFiles,
		"notify mute 1h w":      "web " + noFiles,
	} {
		output, _ := run("__complete " + line)
		offered, _, _ := strings.Cut(output, "Completion ended")
		if got := strings.Join(strings.Fields(offered), " "); got != want {
			t.Errorf("after %q: %q, want %q", line, got, want)
		}
	}
}

func TestCommandsWithServicesCompleteThem(t *testing.T) {
	cmdtree.Visit(tree(t), func(c *cobra.Command) {
		ofAnotherCluster := c.Name() == "import"
		if strings.Contains(c.Use, "SERVICE") && c.ValidArgsFunction == nil && !ofAnotherCluster {
			t.Errorf("%s takes a service, but no short name", c.CommandPath())
		}
	})
}

func TestHelpBeginsWithEveryDay(t *testing.T) {
	t.Parallel()
	root := tree(t)
	for _, group := range []string{"", "compose"} {
		help, _, _ := runSatl(t, nil, append(strings.Fields(group), "--help")...)
		paragraphs := strings.Split(help, "\n\n")
		listed := regexp.MustCompile(`(?m)^  (?:satl )?(.+?)  `).FindAllStringSubmatch(paragraphs[2], -1)
		missing := slices.ContainsFunc(listed, func(m []string) bool { return cmdtree.Find(root, group+" "+m[1]) == nil })
		if !strings.HasPrefix(paragraphs[2], "Every day") || len(listed) < 5 || missing {
			t.Errorf("satl %s --help begins with\n%s", group, paragraphs[2])
		}
	}
}

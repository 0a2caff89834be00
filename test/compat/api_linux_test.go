// SPDX-License-Identifier: BSD-2-Clause

package compat

import (
	"encoding/json"
	"go/ast"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
)

// serves reports whether the API has a route such as "GET /services/{id}". It refuses a version
// from the future after it has found the route, so no handler runs.
func (n *node) serves(route string) bool {
	n.t.Helper()
	method, path, _ := strings.Cut(route, " ")
	status, body := n.request(method, "/v9.99"+regexp.MustCompile(`\{.*?\}`).ReplaceAllString(path, "x"))
	if status != http.StatusBadRequest && status != http.StatusNotFound {
		n.t.Fatalf("%s: status %d: %s", route, status, body)
	}
	return status == http.StatusBadRequest
}

// routes returns the routes that the code of the API registers.
func (s *source) routes() (routes []string) {
	methods := map[string][]string{"get": {"GET"}, "head": {"HEAD"}, "check": {"GET", "HEAD"}, "post": {"POST"}, "put": {"PUT"}, "del": {"DELETE"}, "delete": {"DELETE"}}
	var files []*ast.File
	for pkg, of := range s.files {
		if pkg == "satld/api" || strings.HasPrefix(pkg, "satld/api/internal/") {
			files = append(files, of...)
		}
	}
	for _, file := range files {
		for n := range ast.Preorder(file) {
			call, ok := n.(*ast.CallExpr)
			if !ok || len(call.Args) != 2 {
				continue
			}
			f, ok := call.Fun.(*ast.SelectorExpr)
			if !ok {
				continue
			}
			for _, method := range methods[strings.ToLower(f.Sel.Name)] {
				for _, path := range paths(call.Args[0]) {
					routes = append(routes, method+" "+path)
				}
			}
		}
	}
	return routes
}

var (
	choice  = regexp.MustCompile(`\{\w+:([a-z|]+)\}`)
	pattern = regexp.MustCompile(`:.*?\}`)
)

// paths returns the paths that an argument of a route stands for.
func paths(arg ast.Expr) (all []string) {
	switch arg := arg.(type) {
	case *ast.Ident:
		if arg.Name == "at" { // secrets and configs share their code
			return []string{"/secrets", "/configs"}
		}
	case *ast.BinaryExpr:
		for _, prefix := range paths(arg.X) {
			for _, rest := range paths(arg.Y) {
				all = append(all, prefix+rest)
			}
		}
	case *ast.BasicLit:
		path := strings.Trim(arg.Value, `"`)
		m := choice.FindStringSubmatch(path)
		if m == nil {
			return []string{pattern.ReplaceAllString(path, "}")}
		}
		for word := range strings.SplitSeq(m[1], "|") {
			all = append(all, pattern.ReplaceAllString(strings.Replace(path, m[0], word, 1), "}"))
		}
	}
	return all
}

// shown are the requests about a populated node whose responses are compared.
var shown = strings.Fields(`/version /info /system/df /swarm /nodes/node1 /nodes /services?status=1 /services/web /services/idle /tasks
	/secrets /secrets/password /configs /configs/settings /networks /networks/wide /networks/near /networks/bridge
	/images/json /images/app:1/json /images/app:1/history /volumes
	/containers/json?all=1 /containers/json?size=1 /containers/TASK/json /containers/running/json?size=1 /containers/exited/json /containers/created/json
	/containers/running/top
	/satl/v1/services/web /satl/v1/services/web/health /satl/v1/services/idle/versions /satl/v1/apps /satl/v1/apps/shop`)

// shownSinceVolumes are those that only releases with volumes can answer.
var shownSinceVolumes = strings.Fields(`/volumes/data /containers/reader/json /satl/v1/volumes /satl/v1/volumes/data/snapshots
	/containers/running/stats?stream=0&one-shot=1`)

var (
	// generated matches keys that are IDs.
	generated = regexp.MustCompile(`^([0-9a-f]{64}|[0-9a-z]{25})$`)
	// ofHost matches fields whose presence depends on the host, its cgroups, or the flags of the build.
	ofHost = regexp.MustCompile(`^/info .*(Warnings|SecurityOptions|DriverStatus)\[\]|OSVersion|GitCommit|\.(memory_stats|blkio_stats|pids_stats)\.|percpu_usage`)
)

// fields returns the fields that a populated node shows.
func (n *node) fields(volumes bool) []string {
	n.t.Helper()
	n.await(is("true"), "apps", "--format", "{{.Healthy}}", "shop")
	if volumes {
		return n.fieldsOf(slices.Concat(shown, shownSinceVolumes)...)
	}
	return n.fieldsOf(shown...)
}

// historyFields gives a populated node a history, and returns the fields of that.
func (n *node) historyFields() []string {
	n.t.Helper()
	n.populateHistory()
	return n.fieldsOf("/satl/v1/stacks/blog/releases", "/satl/v1/services/blog_db/revisions", "/satl/v1/incidents?service=blog_db")
}

// fieldsOf returns a line for each field in the responses to requests, and another one for its
// type unless it is null or an empty string. So a field that has lost its value is missing, too.
func (n *node) fieldsOf(requests ...string) (lines []string) {
	n.t.Helper()
	var add func(path string, value any)
	add = func(path string, value any) {
		if ofHost.MatchString(path) {
			return
		}
		lines = append(lines, path)
		switch value := value.(type) {
		case map[string]any:
			for key, v := range value {
				add(path+"."+generated.ReplaceAllString(key, "ID"), v)
			}
		case []any:
			for _, v := range value {
				add(path+"[]", v)
			}
		case string:
			if value != "" {
				lines = append(lines, path+" text")
			}
		case float64:
			lines = append(lines, path+" number")
		case bool:
			lines = append(lines, path+" boolean")
		}
	}
	task := n.task()
	for _, path := range requests {
		status, body := n.request(http.MethodGet, strings.Replace(path, "TASK", task, 1))
		var doc any
		if err := json.Unmarshal(body, &doc); err != nil || status != http.StatusOK {
			n.t.Fatalf("GET %s: status %d, %v: %s", path, status, err, body)
		}
		add(path+" $", doc)
	}
	return lines
}

// metrics returns the name of each metric in the code, and the types and labels of those that the
// node shows, except for those that depend on the version of Go or on the kernel.
func (n *node) metrics(s *source) []string {
	n.t.Helper()
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(n.fetch("http://127.0.0.1:9323/metrics") + "\n"))
	check(n.t, err)
	lines := s.metrics()
	for name, family := range families {
		if strings.HasPrefix(name, "go_") || strings.HasPrefix(name, "process_network_") {
			continue
		}
		lines = append(lines, name, name+" "+strings.ToLower(family.GetType().String()))
		for _, m := range family.Metric {
			for _, label := range m.Label {
				lines = append(lines, name+" {"+label.GetName()+"}")
			}
		}
	}
	return lines
}

func TestAPI(t *testing.T) {
	t.Parallel()
	n := newNode(t, "")
	s, err := thisSource()
	check(t, err)
	n.start()
	compare(t, "routes", "PUT /services/{id}", n.serves)
	n.populate(true)
	if size := n.script("ps -a -f name=created --size --format {{.Size}}"); !strings.HasPrefix(size, "0B (virtual ") {
		t.Errorf("a container that has never run has the size %q", size)
	}
	fields := n.fields(true)
	compare(t, "metrics", "satl_traffic_healthy counter", in(n.metrics(s)))
	compare(t, "fields", "/version $.Version number", in(append(fields, n.historyFields()...)))
}

// As in release 9a80fcb, a node that has left its cluster accepts services and stacks.
func TestCreateAfterLeave(t *testing.T) {
	t.Parallel()
	n := newNode(t, "")
	n.start()
	n.loadImage()
	check(t, os.WriteFile(n.path("stack.yml"), []byte(`services: {web: {image: "app:1", deploy: {replicas: 0}}}`), 0o600))
	for _, c := range []struct{ command, replicas string }{
		{"service create -d --no-resolve-image --name web " + busybox + " app:1", "1/1"},
		{"stack deploy -d --resolve-image never -c stack.yml shop", "0/0"},
	} {
		n.script("swarm leave --force")
		if out, err := n.try("service", "ls"); err == nil {
			t.Errorf("an inactive node lists services: %s", out)
		}
		n.script(c.command)
		n.await(is(c.replicas), "service", "ls", "--format", "{{.Replicas}}")
	}
}

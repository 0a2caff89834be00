// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/pkg/stdcopy"

	"satld/test/e2e/internal/harness"
)

// satlWeb is a service of a stack as SatL returns it.
const satlWeb = `{"Name":"shop_web","Labels":{"com.docker.compose.project":"shop","com.docker.compose.service":"web"},
	"TaskTemplate":{"ContainerSpec":{"Image":"app:1","Command":["/app"],"TTY":false,"OpenStdin":false,"ReadOnly":false,
			"Healthcheck":{"Test":["CMD-SHELL","true"],"Interval":1000000000,"Timeout":30000000000,"Retries":2,"StartPeriod":0},
			"Mounts":[{"Type":"volume","Source":"data","Target":"/data"}],
			"Secrets":[{"File":{"Name":"password","UID":"0","GID":"0","Mode":292},"SecretID":"s1","SecretName":"password"}],
			"Configs":[{"File":{"Name":"/page","UID":"0","GID":"0","Mode":292},"ConfigID":"c1","ConfigName":"page"}]},
		"Resources":{},"RestartPolicy":{"Condition":"any","Delay":5000000000,"MaxAttempts":0,"Window":0},"Placement":{"MaxReplicas":0},
		"Networks":[{"Target":"shop_default","Aliases":["web"]},{"Target":"local"}],"ForceUpdate":0,"Runtime":"container"},
	"Mode":{"Replicated":{"Replicas":1}},
	"EndpointSpec":{"Mode":"dnsrr","Ports":[{"Protocol":"tcp","TargetPort":80,"PublishedPort":18091,"PublishMode":"ingress"}]}}`

// satlAnswers are the answers of fakeSatL that never change.
var satlAnswers = map[string]string{
	"GET /version": `{"Platform":{"Name":"SatL"},"ApiVersion":"1.43","Os":"freebsd"}`,
	"GET /swarm":   `{"DefaultAddrPool":["10.100.0.0/14"]}`,
	"GET /nodes":   `[{"ID":"node1","Status":{"State":"ready"}}]`,
	"GET /secrets": `[{"ID":"s1","Spec":{"Name":"password"}}]`,
	"GET /configs": `[{"ID":"c1","Spec":{"Name":"page","Data":"aGVsbG8="}}]`,
	"GET /networks": `[{"Name":"local","Id":"n0","Scope":"local","Driver":"bridge"},
		{"Name":"shop_default","Id":"n1","Scope":"swarm","Driver":"overlay","Options":{},"Labels":{"com.docker.compose.project":"shop"},
		"IPAM":{"Driver":"default","Options":{},"Config":[{"Subnet":"172.29.77.0/24","Gateway":"172.29.77.3"}]},"Vni":4097}]`,
	"GET /images/app:1/json":            `{"Id":"sha256:1","Config":{"Labels":null},"Os":"freebsd","Platform":"freebsd/amd64"}`,
	"POST /containers/satl-import/exec": `{"Id":"e1"}`,
	"GET /exec/e1/json":                 `{"Running":false,"ExitCode":0}`,
}

// fakeSatL answers what `satl import` asks, as the source code of SatL does.
type fakeSatL struct {
	info string
	data string // the directory of its volume

	mu       sync.Mutex
	services map[string]swarm.Service // their names are also their IDs, and those of their containers
}

func (f *fakeSatL) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	body, err := io.ReadAll(r.Body)
	request := r.Method + " " + strings.TrimPrefix(r.URL.Path, "/v1.43")
	switch {
	case err != nil:
	case r.URL.Path == "/_ping":
		w.Header().Set("Api-Version", "1.43")
	case r.URL.Query().Get("filters") != "":
		http.Error(w, "no filters", http.StatusNotImplemented)
	case satlAnswers[request] != "":
		fmt.Fprint(w, satlAnswers[request])
	case request == "GET /info":
		fmt.Fprint(w, f.info)
	case request == "GET /volumes":
		fmt.Fprintf(w, `{"Volumes":[{"Name":"data","Driver":"local","Mountpoint":%q}],"Warnings":[]}`, f.data)
	case request == "GET /containers/json" && *f.services["shop_web"].Spec.Mode.Replicated.Replicas > 0:
		fmt.Fprint(w, `[{"Id":"shop_web","Names":["/shop_web.1"],"Mounts":[{"Type":"volume","Name":"data"}]}]`)
	case request == "GET /containers/json":
		fmt.Fprint(w, `[]`)
	case request == "GET /services":
		err = json.NewEncoder(w).Encode(slices.Collect(maps.Values(f.services)))
	case request == "GET /services/shop_web":
		err = json.NewEncoder(w).Encode(f.services["shop_web"])
	case request == "POST /services/create", request == "POST /services/shop_web/update":
		if err = f.store(string(body)); err == nil {
			fmt.Fprint(w, `{"ID":"satl-import","Warnings":null}`)
		}
	case request == "DELETE /services/satl-import":
		delete(f.services, "satl-import")
	case request == "GET /tasks":
		err = json.NewEncoder(w).Encode(f.tasks())
	case request == "POST /exec/e1/start":
		err = f.cat(w)
	default:
		http.NotFound(w, r)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
}

// store creates or updates a service. SatL refuses null for lists and maps, and the mode vip.
func (f *fakeSatL) store(text string) error {
	if strings.Contains(text, ":null") || strings.Contains(text, `"vip"`) {
		return fmt.Errorf("invalid spec %s", text)
	}
	var spec swarm.ServiceSpec
	err := json.Unmarshal([]byte(text), &spec)
	f.services[spec.Name] = swarm.Service{ID: spec.Name, Spec: spec}
	return err
}

func (f *fakeSatL) tasks() (tasks []swarm.Task) {
	for id, s := range f.services {
		for range *s.Spec.Mode.Replicated.Replicas {
			status := swarm.TaskStatus{State: swarm.TaskStateRunning, ContainerStatus: &swarm.ContainerStatus{ContainerID: id}}
			tasks = append(tasks, swarm.Task{ID: id, ServiceID: id, NodeID: "node1", Status: status})
		}
	}
	return tasks
}

// cat sends the secret. A command in SatL has only the environment of its service.
func (f *fakeSatL) cat(w http.ResponseWriter) error {
	if env := f.services["satl-import"].Spec.TaskTemplate.ContainerSpec.Env; !strings.Contains(fmt.Sprint(env), "PATH=") {
		return fmt.Errorf("cat is not found with the environment %q", env)
	}
	c, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return err
	}
	defer c.Close()
	fmt.Fprint(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n")
	_, err = fmt.Fprint(stdcopy.NewStdWriter(c, stdcopy.Stdout), "s3cret")
	return err
}

// TestImportFromSatL moves a stack from a SatL on the same machine.
func TestImportFromSatL(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	f := &fakeSatL{
		info:     d.Docker("info", "--format", `{"Name":"{{.Name}}","NCPU":{{.NCPU}},"MemTotal":{{.MemTotal}},"Swarm":{"NodeID":"node1"}}`),
		services: make(map[string]swarm.Service),
		data:     t.TempDir(),
	}
	harness.WriteFile(t, filepath.Join(f.data, "rows"), strings.Repeat("row\n", 100000))
	if err := os.Chown(filepath.Join(f.data, "rows"), 88, 89); err != nil {
		t.Fatal(err)
	}
	ofRun := strings.NewReplacer("shop_web", "once", `"com.docker.compose.project":"shop"`, `"satl.autostart":"true"`).Replace(satlWeb)
	for _, spec := range []string{satlWeb, ofRun} {
		if err := f.store(spec); err != nil {
			t.Fatal(err)
		}
	}
	socket, err := net.Listen("unix", filepath.Join(filepath.Dir(d.Sock), "source.sock"))
	if err != nil {
		t.Fatal(err)
	}
	source := &httptest.Server{Listener: socket, Config: &http.Server{Handler: f, ReadHeaderTimeout: time.Minute}}
	source.Start()
	defer source.Close()
	for _, c := range []struct {
		args, want string
		code       int
	}{
		{"--dry-run shop", "port 18091 is in use", 1},
		{"--dry-run", "in use by shop_web.1", 1},
		{"--stop-source", "stopping service shop_web", 0},
		{"--dry-run", "exists", 0},
	} {
		out, code := d.Satl(append([]string{"import", "--from", "unix://" + source.Listener.Addr().String()}, strings.Fields(c.args)...)...)
		if code != c.code || !strings.Contains(out, c.want) {
			t.Fatalf("satl import %s: exit code %d, want %d and %q\n%s", c.args, code, c.code, c.want, out)
		}
	}
	harness.Eventually(t, time.Minute, "the service runs", func() bool { return len(d.Running("shop_web")) == 1 })
	for _, c := range [][2]string{
		{d.Docker("service", "ls", "--format", "{{.Name}}"), "shop_web"},
		{d.Docker("stack", "ls", "--format", "{{.Name}}"), "shop"},
		{d.Docker("network", "inspect", "-f", "{{(index .IPAM.Config 0).Subnet}}", "shop_default"), "172.29.77.0/24"},
		{d.Docker("exec", d.Docker("ps", "-q"), "busybox", "cat", "/run/secrets/password", "/page"), "s3crethello"},
		{d.Docker("exec", d.Docker("ps", "-q"), "busybox", "stat", "-c", "%u:%g %s", "/data/rows"), "88:89 400000"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %q, want %q", c[0], c[1])
		}
	}
}

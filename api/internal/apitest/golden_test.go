// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"fmt"
	"maps"
	"net/url"
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/host/platform"
	"satld/network"
)

// mayLack names fields of the recorded responses (Docker 20.10) that satld omits.
var mayLack = set(
	"VirtualIPs", // the fake cluster assigns none
	"Peers",      // satld has no gossip between nodes
	"KernelMemoryTCP",
	"com.docker.network.driver.overlay.vxlanid_list",
	"runc", "io.containerd.runc.v2", "io.containerd.runtime.v1.linux", // satld lists the configured runtime only
	"Plugins",
	// Docker has removed these from its API since.
	"KernelMemory", "BridgeNfIptables", "BridgeNfIp6tables", "Expected",
	"AllowNondistributableArtifactsCIDRs", "AllowNondistributableArtifactsHostnames",
)

// TestRecordedExchanges replays recorded requests of the docker CLI in order, and
// compares the status and shape of the responses.
func TestRecordedExchanges(t *testing.T) {
	f := newFixture(t)
	mayLack := maps.Clone(mayLack)
	mayLack["CgroupVersion"] = platform.OS != "linux"
	// Pairs: an ID in the recordings, and the ID of the same object in this test.
	ids := []string{
		"mtjm7qalbb3ltvq3tiqpkot30", fakeNodeID,
		"jb8gm4514dx1uhgispfjewy3g", network.HostID,
	}
	replay := func(name string) any {
		t.Helper()
		r := readRecorded(t, name+"-*")
		translate := strings.NewReplacer(ids...)
		uri := translate.Replace(r.URI)
		if strings.Contains(uri, "version=") {
			// The service's current version.
			u, err := url.Parse(uri)
			if err != nil {
				t.Fatal(err)
			}
			q := u.Query()
			q.Set("version", fmt.Sprint(f.service(t, "web").Version.Index))
			u.RawQuery = q.Encode()
			uri = u.String()
		}
		code, h, body := f.do(t, r.Method, uri, translate.Replace(string(r.ReqBody)))
		if code != r.Status {
			t.Fatalf("%s: %s %s: status %d: %s, want %d", name, r.Method, uri, code, body, r.Status)
		}
		for header := range r.RespHeader {
			if header != "Content-Type" && h.Get(header) == "" {
				t.Errorf("%s: no header %s", name, header)
			}
		}
		if len(r.RespBody) == 0 || string(r.RespBody) == "null" {
			return nil
		}
		if got, want := h.Get("Content-Type"), r.RespHeader["Content-Type"]; got != want {
			t.Errorf("%s: Content-Type %q, want %q", name, got, want)
		}
		got := decoded(t, []byte(body))
		sameShape(t, name, decoded(t, r.RespBody), got, mayLack, nil)
		return got
	}
	created := func(name string) string {
		t.Helper()
		m, ok := replay(name).(map[string]any)
		if !ok {
			t.Fatalf("%s: no object", name)
		}
		for _, key := range []string{"ID", "Id"} {
			if id, ok := m[key].(string); ok {
				return id
			}
		}
		t.Fatalf("%s: no ID in %v", name, m)
		return ""
	}

	for _, name := range []string{"01", "05", "06", "07"} {
		replay(name)
	}
	web := created("09")
	ids = append(ids, "14dgvmzatjgtqwdqryd7y6yp0", web)
	replay("10")
	f.allocate(t, "web")
	f.runTasks(t, web, 2)
	if tasks := replay("11").([]any); len(tasks) != 2 {
		t.Errorf("%d tasks", len(tasks))
	}
	replay("12")
	list := replay("13").([]any)
	if status := list[0].(map[string]any)["ServiceStatus"].(map[string]any); status["RunningTasks"] != 2.0 {
		t.Errorf("status %v", status)
	}
	if none := replay("14").([]any); len(none) != 0 {
		t.Errorf("a name matched as an ID: %v", none)
	}
	for _, name := range []string{"16", "17", "18", "19", "20", "21", "27", "28", "30", "31"} {
		replay(name)
	}
	stack := created("32")
	ids = append(ids, "kitu73mof3w5zso9itya1ppxb", stack)
	f.must(t, 201, "POST", "/services/create", `{"Name":"s1_web","Labels":{"com.docker.stack.image":"bb:1","com.docker.stack.namespace":"s1"},
		"TaskTemplate":{"ContainerSpec":{"Image":"bb:1","Args":["sh"],"Labels":{"com.docker.stack.namespace":"s1"},"Privileges":{"CredentialSpec":null,"SELinuxContext":null},
		"Healthcheck":{"Test":["CMD-SHELL","exit 0"],"Interval":2000000000}},"Resources":{},"RestartPolicy":{"Condition":"on-failure","MaxAttempts":3,"Window":60000000000},
		"Placement":{},"Networks":[{"Target":"s1_default","Aliases":["web"]}]},"Mode":{"Replicated":{"Replicas":2}},
		"UpdateConfig":{"Parallelism":1,"FailureAction":"rollback","MaxFailureRatio":0,"Order":"start-first"},"EndpointSpec":{"Mode":"vip"}}`)
	f.allocate(t, "s1_web")
	for _, name := range []string{"33", "34", "35"} {
		replay(name)
	}
	f.must(t, 200, "DELETE", "/services/s1_web", "")
	for _, name := range []string{"37", "36", "38"} {
		replay(name)
	}
}

// allocate does the work of the cluster's allocator for a service.
func (f *fixture) allocate(t testing.TB, name string) {
	t.Helper()
	f.cluster.update(t, func(tx store.Tx) error {
		all, err := store.FindServices(tx, store.ByName(name))
		if err != nil {
			return err
		}
		all[0].Endpoint = &api.Endpoint{Spec: all[0].Spec.Endpoint.Copy()}
		return store.UpdateService(tx, all[0])
	})
}

// runTasks creates n running tasks of a service, as the orchestrator and the node would.
func (f *fixture) runTasks(t testing.TB, serviceID string, n int) {
	t.Helper()
	f.cluster.update(t, func(tx store.Tx) error {
		svc := store.GetService(tx, serviceID)
		for slot := 1; slot <= n; slot++ {
			if err := store.CreateTask(tx, &api.Task{
				ID: fmt.Sprintf("%s%d", serviceID[:20], slot), ServiceID: serviceID, Slot: uint64(slot), NodeID: fakeNodeID,
				Spec: svc.Spec.Task, SpecVersion: svc.SpecVersion, ServiceAnnotations: svc.Spec.Annotations,
				DesiredState: api.TaskStateRunning,
				Status:       api.TaskStatus{State: api.TaskStateRunning, Message: "started", PortStatus: &api.PortStatus{}},
			}); err != nil {
				return err
			}
		}
		return nil
	})
}

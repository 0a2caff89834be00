// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/openapi"
	"satld/test/testutil"
)

// TestOpenAPI calls each operation of the OpenAPI file, and checks all requests and responses against it.
func TestOpenAPI(t *testing.T) {
	harness.Parallel(t)
	file, err := openapi.Load("../../../docs/reference/openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	s := harness.NewSite(t, 2)
	s.Join(1, "worker")
	succeeded := map[string]bool{}
	manager, worker := checkedAPI{s.Nodes[0], file, succeeded}, checkedAPI{s.Nodes[1], file, succeeded}
	workerID := harness.Node(t, worker.Daemon)

	for _, list := range []string{"status", "incidents", "availability", "notifications", "apps", "volumes"} {
		manager.call(200, "GET /"+list, "") // an empty list may be null
	}
	manager.call(404, "GET /routing/ca", "")
	manager.callServices()
	manager.await("GET /routing/ca", "", "BEGIN CERTIFICATE")
	manager.callStacks()
	manager.callChecks()
	manager.callNotifications("http://" + s.Addr(0) + ":8080/") // of the service web
	manager.callRollouts()
	manager.callVolumes(workerID)
	worker.call(503, "GET /services/web", "")
	worker.call(200, "GET /volumes", "")
	manager.callCluster()
	worker.call(204, "POST /reload", "")
	worker.call(400, "POST /shutdown?timeout=1s", "")
	worker.call(204, "POST /shutdown?timeout=75s&notice=0s", "")
	worker.call(200, "GET /shutdown", "")
	manager.call(200, "GET /status", "")

	for _, name := range file.Operations() {
		if !succeeded[name] {
			t.Errorf("this test lacks a successful call of %s", name)
		}
	}
}

// checkedAPI is a daemon whose responses are checked against the OpenAPI file.
type checkedAPI struct {
	*harness.Daemon
	file      *openapi.Checker
	succeeded map[string]bool // by operation
}

// send sends a request such as "GET /status".
func (a checkedAPI) send(request, body string) (status int, answer string) {
	a.T.Helper()
	ctx, cancel := context.WithTimeout(a.T.Context(), testutil.Scaled(2*time.Minute))
	defer cancel()
	method, path, _ := strings.Cut(request, " ")
	req, err := http.NewRequestWithContext(ctx, method, "http://satl"+openapi.Prefix+path, strings.NewReader(body))
	if err != nil {
		a.T.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	switch {
	case strings.HasSuffix(req.URL.Path, "/import"):
		req.Header.Set("Content-Type", "application/x-tar")
	case strings.HasSuffix(req.URL.Path, "/run"):
		req.Header.Set("Connection", "Upgrade")
		req.Header.Set("Upgrade", "tcp")
	}
	resp, err := harness.UnixClient(a.Sock, 0).Do(req)
	if err != nil {
		a.T.Fatal(err)
	}
	defer resp.Body.Close()
	var received []byte
	if resp.StatusCode != http.StatusSwitchingProtocols { // its frames are no body
		if received, err = io.ReadAll(resp.Body); err != nil {
			a.T.Fatalf("%s: %v", request, err)
		}
	}
	if err := a.file.Check(openapi.Exchange{Request: req, Response: resp, Sent: []byte(body), Received: received}); err != nil {
		a.T.Fatalf("%s: %v\n%s %s", request, err, resp.Status, received)
	}
	if resp.StatusCode < http.StatusBadRequest {
		a.succeeded[a.file.Operation(req)] = true
	}
	return resp.StatusCode, string(received)
}

// call sends a request that must get a status.
func (a checkedAPI) call(want int, request, body string) string {
	a.T.Helper()
	status, answer := a.send(request, body)
	if status != want {
		a.T.Fatalf("%s: status %d, want %d: %s", request, status, want, answer)
	}
	return answer
}

// await repeats a request until its response has status 200 and contains a text.
func (a checkedAPI) await(request, body, text string) {
	a.T.Helper()
	for start := time.Now(); ; {
		looked := time.Now()
		status, answer := a.send(request, body)
		if status == http.StatusOK && strings.Contains(answer, text) {
			return
		}
		if testutil.Expired(start, time.Minute) {
			a.T.Fatalf("%s: status %d, want 200 with %q: %s", request, status, text, answer)
		}
		testutil.Pause(looked)
	}
}

// readService waits until the status of a service contains a text, and then reads all about it.
func (a checkedAPI) readService(name, text string) {
	a.T.Helper()
	a.await("GET /status?service="+name, "", text)
	for _, part := range []string{"", "/health", "/history", "/versions", "/revisions"} {
		a.call(200, "GET /services/"+name+part, "")
	}
	a.send("POST /services/"+name+"/health/try", "") // refused without a probe or a running task
}

func (a checkedAPI) callServices() {
	const probe = "--health-port 80 --health-interval 1s --health-timeout 10s --health-http "
	services := []struct{ name, args, status string }{
		{"web", probe + "/health --preset production --ready-tcp 80 --ready-interval 1s -p 8080:80 --drain 0s " +
			"--update-canaries 1 --update-monitor 1s --constraint node.role==manager " +
			"--container-label com.docker.stack.namespace=site app:1 /app", `"State":"healthy"`},
		{"sick", "--health-cmd false --health-interval 1s --health-retries 1 --restart-condition none app:1 /app", `"State":"down"`},
		{"deaf", probe + "/health --health-retries 1000 app:1 /app -addr :81", `"Kind":"probe-port"`},
		{"crashing", "--restart-max-attempts 1 --restart-delay 0s app:1 false", `"Exhausted":true`},
		{"typo", "--restart-condition none app:1 /nosuch", `"State":"down"`},
		{"unplaced", "--constraint node.labels.zone==none app:1 /app", `"Kind":"constraint"`},
		{"idle", "--replicas 0 --route idle.test app:1", `"State":"healthy"`},
		{"job", "--mode replicated-job app:1 true", `"State":"healthy"`},
		{"agent", "--mode global --mount source=cache,target=/cache app:1 /app", `"State":"healthy"`},
	}
	for _, s := range services {
		a.ExpectSatl(0, "", "service create -d --no-resolve-image --stop-grace-period 1s --name "+s.name+" "+s.args)
	}
	for _, s := range services {
		a.readService(s.name, s.status)
	}
	a.await("GET /services/idle/revisions", "", `"Outcome":"not run"`)
	a.await("GET /services/sick/versions", "", `"probe_sequence"`)
	a.await("POST /services/web/health/try", `{"Tasks": ["web.1"]}`, `"Passed":true`)
	a.call(101, "POST /services/web/run", `{"Command": ["true"], "Terminal": {"Rows": 24, "Columns": 80}}`)
	a.call(200, "GET /tasks/web.1/top", "")
	a.call(200, "POST /tasks/web.1/signal", `{"Signal": "WINCH"}`)
	a.call(200, "POST /tasks/web.1/stop-override", `{"For": 0}`)
	a.call(404, "GET /services/no-such", "")
}

func (a checkedAPI) callChecks() {
	for _, method := range []string{"GET", "HEAD", "OPTIONS"} {
		a.await(method+" /apps/site/health", "", "")
		a.await(method+" /ports/8080/health", "", "")
		a.await(method+" /ports/8080/tcp/health", "", "")
		a.call(503, method+" /apps/no-such/health", "")
		a.call(503, method+" /ports/53/udp/health", "")
		a.call(400, method+" /ports/0/health", "")
	}
	a.call(200, "GET /apps", "")
	a.call(200, "GET /apps/site", "")
}

func (a checkedAPI) callNotifications(receiver string) {
	a.call(204, "PUT /notifications/webhook", `{"URL": "`+receiver+`"}`)
	a.call(204, "PUT /notifications/heartbeat", `{"URL": "`+receiver+`"}`)
	a.call(200, "POST /notifications/test", "")
	a.call(204, "POST /notifications/mutes", `{"Services": ["sick"], "For": 3600000000000}`)
	a.call(200, "GET /notifications", "")
	a.call(204, "DELETE /notifications/mutes?service=sick", "")
	a.call(204, "DELETE /notifications/webhook", "")
	a.call(204, "DELETE /notifications/heartbeat", "")
}

func (a checkedAPI) callRollouts() {
	a.await("GET /services/web/revisions", "", `"Outcome":"completed"`)
	a.call(200, "POST /tasks/web.1/unready", "")
	a.readService("web", `"Kind":"withdrawn"`)
	a.call(200, "POST /tasks/web.1/ready", "")

	a.call(409, "POST /services/web/promote", "")
	a.ExpectSatl(0, "", "service update -d --no-resolve-image --env-add V=2 web")
	a.readService("web", `"Held":true`)
	a.await("POST /services/web/promote", "", "")
	a.readService("web", `"State":"completed"`)
	a.await("POST /services/web/rollback", `{"Revision": 1}`, "")
	a.call(404, "POST /services/web/rollback", `{"Revision": 99}`)
}

func (a checkedAPI) callStacks() {
	spec := func(image string) string {
		return `{"Name": "shop_app", "Labels": {"com.docker.stack.namespace": "shop"},
			"TaskTemplate": {"ContainerSpec": {"Image": "` + image + `", "Labels": {"satl.health.tcp": "80"}}}}`
	}
	a.call(200, "POST /health/explain", spec("app:1"))
	a.call(204, "POST /stacks/check", `{"Services": [`+spec("app:1")+`]}`)
	a.call(200, "POST /stacks/warnings", `{"Services": [`+spec("app:1")+`]}`)
	a.call(200, "POST /stacks/shop/deploy", `{"Services": [{"Spec": `+spec("app:1")+`}]}`)
	a.await("GET /stacks/shop/releases", "", `"Outcome":"completed"`)
	a.call(200, "POST /services/shop_app/preview", spec("app:2"))
	a.call(200, "POST /stacks/shop/deploy", `{"Services": [{"Spec": `+spec("app:2")+`}]}`)
	a.call(200, "POST /stacks/shop/rollback", `{"Release": 1}`)
	a.call(200, "GET /stacks/shop/releases", "")
	a.call(200, "GET /status?service=shop", "")
	a.call(200, "GET /routing?service=shop_app", "")
	a.call(200, "POST /stacks/shop/deploys", `{"Services": [{"Spec": `+spec("app:2")+`}]}`)
	a.call(400, "POST /stacks/shop/deploys", `{"Timeout": 1}`)
	var begun struct{ ID string }
	a.MustCall(http.MethodPost, "/satl/v1/stacks/shop/deploys", json.RawMessage(`{"Atomic": true, "Services": [{"Spec": `+spec("app:1")+`}]}`), &begun)
	a.call(200, "GET /stacks/shop/deploys/"+begun.ID, "")
	a.call(400, "POST /stacks/shop/deploy", `{"Services": 1}`)
	a.call(200, "POST /secrets/match", `{"IDs": ["none"], "Data": "eA=="}`)
	a.call(200, "POST /secrets/find", `{"IDs": ["none"], "Texts": ["eA=="]}`)
}

func (a checkedAPI) callVolumes(otherNode string) {
	a.Docker("volume", "create", "data")
	a.call(200, "POST /volumes/data/update", `{"AddLabels": {"a": "b"}}`)
	a.call(201, "POST /volumes/data/snapshots", `{"Name": "first"}`)
	a.call(200, "GET /volumes/data/snapshots", "")
	a.call(200, "GET /volumes/data", "")
	a.call(200, "GET /volumes", "")
	a.call(201, "POST /volumes/data/clone", `{"Name": "clone", "Snapshot": "first"}`)
	archive := a.call(200, "GET /volumes/data/export?snapshot=first", "")
	a.call(201, "POST /volumes/copy/import?label=a=b&node="+otherNode, archive)
	a.call(409, "POST /volumes/data/clone", `{"Name": "clone"}`)
	a.await("POST /volumes/data/rollback", `{"Snapshot": "first"}`, `"Done":true`)
	a.call(204, "DELETE /volumes/data/snapshots/first", "")
	a.await("POST /volumes/clone/move", `{"Node": "`+otherNode+`"}`, `"Done":true`)
	a.call(204, "DELETE /volumes/copy?force=true&node="+otherNode, "")
}

func (a checkedAPI) callCluster() {
	a.await("GET /incidents?since=1h&service=sick&service=web", "", `"Title"`)
	a.call(200, "GET /incidents", "")
	a.await("GET /availability?since=1h&service=sick&service=web", "", `"Periods"`)
	a.call(200, "GET /swarm/backup", "")
	a.call(200, "POST /swarm/backup", `{"Passphrase": "a long passphrase"}`)
	node := "/nodes/" + harness.Node(a.T, a.Daemon)
	a.call(200, "POST "+node+"/unready", "")
	a.readService("agent", `"State":"degraded"`)
	a.call(200, "POST "+node+"/ready", "")
	a.call(200, "GET "+node+"/drain", "")
	a.call(200, "POST "+node+"/drain", `{"Deadline": 0}`)
	a.await("GET "+node+"/drain", "", `"State":"drained"`)
}

// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"

	"satld/executor"
)

// `docker update` sends every field. It changes the restart policy only if the rest is valid.
func TestUpdateRestartPolicy(t *testing.T) {
	f := newFixture(t)
	f.containers.list = func() []executor.Snapshot { return []executor.Snapshot{{ID: "c1", Name: "one"}} }
	var got *container.RestartPolicy
	f.containers.policy = func(_ string, p container.RestartPolicy) error { got = &p; return nil }
	for _, c := range []struct {
		name, body string
		code       int
		policy     string // "": unchanged
		text       string
	}{
		{"one", `{"Memory":0,"CpuShares":0,"RestartPolicy":{"Name":"on-failure","MaximumRetryCount":3}}`, 200, "on-failure", `"Warnings":null`},
		{"one", `{"Memory":0,"RestartPolicy":{"Name":"","MaximumRetryCount":0}}`, 200, "", ""},
		{"one", `{"RestartPolicy":{"Name":"bogus"}}`, 400, "", "invalid restart policy"},
		{"one", `{"RestartPolicy":{"Name":"always","MaximumRetryCount":3}}`, 400, "", "maximum retry count"},
		{"one", `{"Ulimits":[{"Name":"nofile","Soft":1,"Hard":1}],"RestartPolicy":{"Name":"always"}}`, 501, "", "ulimits"},
		{"two", `{"RestartPolicy":{"Name":"always"}}`, 404, "", "No such container"},
	} {
		got = nil
		code, _, body := f.do(t, "POST", "/containers/"+c.name+"/update", c.body)
		policy := ""
		if got != nil {
			policy = string(got.Name)
		}
		if code != c.code || policy != c.policy || !strings.Contains(body, c.text) {
			t.Errorf("%s %s: status %d, policy %q: %s", c.name, c.body, code, policy, body)
		}
	}
}

// Clients see a container that waits for its restart as running, and cannot attach to it or run a
// command in it.
func TestRestartingContainer(t *testing.T) {
	f := newFixture(t)
	f.containers.list = func() []executor.Snapshot {
		return []executor.Snapshot{{ID: "c1", Name: "one", State: executor.Restarting, ExitCode: 1}}
	}
	shown := into[container.InspectResponse](t, f.must(t, 200, "GET", "/containers/one/json", ""))
	if s := shown.State; !s.Running || !s.Restarting || s.Status != container.StateRestarting || s.ExitCode != 1 {
		t.Errorf("inspect: %+v", s)
	}
	if list := into[[]container.Summary](t, f.must(t, 200, "GET", "/containers/json", "")); len(list) != 1 || list[0].State != container.StateRestarting {
		t.Errorf("ps: %+v", list)
	}
	for path, body := range map[string]string{"exec": `{"Cmd":["true"]}`, "attach?stream=1": ""} {
		if code, _, text := f.do(t, "POST", "/containers/one/"+path, body); code != 409 || !strings.Contains(text, "is restarting, wait") {
			t.Errorf("%s: status %d: %s", path, code, text)
		}
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package freebsd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/test/testutil"
)

// docker runs the docker CLI, which must succeed, and returns its trimmed
// output.
func (r *testHost) docker(args ...string) string {
	r.t.Helper()
	out, err := r.tryDocker(args...)
	if err != nil {
		r.t.Fatalf("docker %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(out)
}

func (r *testHost) tryDocker(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(r.t.Context(), 90*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, "docker", append([]string{"-H", "unix://" + r.sock}, args...)...)
	cmd.Env = append(os.Environ(), "DOCKER_CONFIG="+filepath.Join(r.dir, "docker-config"))
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// call sends a request to the daemon's API.
func (r *testHost) call(method, path string, body any) (status int, answer []byte, err error) {
	var in io.Reader
	if body != nil {
		data, err := json.Marshal(body)
		if err != nil {
			return 0, nil, err
		}
		in = bytes.NewReader(data)
	}
	req, err := http.NewRequest(method, "http://satl/v1.47"+path, in)
	if err != nil {
		return 0, nil, err
	}
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	client := http.Client{Timeout: 60 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", r.sock)
		},
	}}
	resp, err := client.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	answer, err = io.ReadAll(resp.Body)
	return resp.StatusCode, answer, err
}

// mustCall is call for a request that must succeed. It decodes the answer into
// into.
func (r *testHost) mustCall(method, path string, body, into any) {
	r.t.Helper()
	status, answer, err := r.call(method, path, body)
	if err != nil || status >= 300 {
		r.t.Fatalf("%s %s: %d %s %v", method, path, status, answer, err)
	}
	if into != nil {
		if err := json.Unmarshal(answer, into); err != nil {
			r.t.Fatalf("%s %s: %v in %s", method, path, err, answer)
		}
	}
}

// tasks lists the tasks of a service, oldest first.
func (r *testHost) tasks(service string) (list []swarm.Task) {
	r.t.Helper()
	r.mustCall("GET", "/tasks?filters="+`%7B%22service%22%3A%5B%22`+service+`%22%5D%7D`, nil, &list)
	slices.SortFunc(list, func(a, b swarm.Task) int { return a.CreatedAt.Compare(b.CreatedAt) })
	return list
}

// running lists the tasks of a service whose state and desired state are
// running.
func (r *testHost) running(service string) []swarm.Task {
	r.t.Helper()
	return slices.DeleteFunc(r.tasks(service), func(t swarm.Task) bool {
		return t.Status.State != swarm.TaskStateRunning || t.DesiredState != swarm.TaskStateRunning
	})
}

// awaitRunning waits until exactly n tasks of a service run.
func (r *testHost) awaitRunning(service string, n int) (list []swarm.Task) {
	r.t.Helper()
	r.eventually(fmt.Sprintf("%d tasks of %s run", n, service), func() bool {
		list = r.running(service)
		return len(list) == n
	})
	return list
}

// awaitReplaced waits until exactly n tasks of web run, without the old one.
func (r *testHost) awaitReplaced(old swarm.Task, n int) (list []swarm.Task) {
	r.t.Helper()
	r.eventually(fmt.Sprintf("%d tasks of web run without %s", n, old.ID), func() bool {
		list = r.running("web")
		return len(list) == n && !slices.ContainsFunc(list, func(t swarm.Task) bool { return t.ID == old.ID })
	})
	return list
}

// eventually waits until ok returns true. Its limit is generous, for slow
// machines.
func (r *testHost) eventually(what string, ok func() bool) {
	r.t.Helper()
	r.within(90*time.Second, what, ok)
}

// pollInterval is the least time between two checks of a condition. Each step
// of the daemon takes several processes, so more checks would only slow it down.
const pollInterval = 75 * time.Millisecond

func (r *testHost) within(limit time.Duration, what string, ok func() bool) {
	r.t.Helper()
	for start := time.Now(); ; {
		looked := time.Now()
		if ok() {
			return
		}
		if testutil.Expired(start, limit) {
			r.t.Fatalf("condition not met after %v: %s", limit, what)
		}
		testutil.Pause(looked)
		time.Sleep(time.Until(looked.Add(pollInterval)))
	}
}

// jailOf returns the name of a task's jail, which begins with its container's
// ID.
func (r *testHost) jailOf(task swarm.Task) string {
	r.t.Helper()
	for _, j := range r.World().Jails {
		if strings.HasPrefix(j.Name, task.ID) {
			return j.Name
		}
	}
	r.t.Fatalf("no jail for task %s: %+v", task.ID, r.World().Jails)
	return ""
}

// addrOf returns a task's address outside the ingress network.
func (r *testHost) addrOf(task swarm.Task) string {
	r.t.Helper()
	var c struct {
		NetworkSettings struct {
			Networks map[string]struct{ IPAddress string }
		}
	}
	r.mustCall("GET", "/containers/"+task.Status.ContainerStatus.ContainerID+"/json", nil, &c)
	for name, n := range c.NetworkSettings.Networks {
		if name != "ingress" { // redirects on the task's own node use the other network
			return n.IPAddress
		}
	}
	r.t.Fatalf("task %s has no address", task.ID)
	return ""
}

// addrsOf returns the sorted addresses of tasks.
func (r *testHost) addrsOf(tasks []swarm.Task) (addrs []string) {
	r.t.Helper()
	for _, t := range tasks {
		addrs = append(addrs, r.addrOf(t))
	}
	sortAddrs(addrs)
	return addrs
}

func sortAddrs(addrs []string) {
	slices.SortFunc(addrs, func(a, b string) int { return netip.MustParseAddr(a).Compare(netip.MustParseAddr(b)) })
}

// transport sends requests from within the host's namespace.
func (r *testHost) transport() *http.Transport {
	return &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(_ context.Context, network, addr string) (net.Conn, error) { return r.ns.Dial(network, addr) },
	}
}

// get sends a GET request from within the host's namespace.
func (r *testHost) get(url string) (string, error) {
	client := http.Client{Timeout: 10 * time.Second, Transport: r.transport()}
	resp, err := client.Get(url)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = errors.New(resp.Status)
	}
	return strings.TrimSpace(string(data)), err
}

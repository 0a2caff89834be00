// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/api/types/volume"
	"golang.org/x/sync/errgroup"

	"satld/api/satl"
	"satld/test/testutil"
)

var allLimits = flag.Bool("all-limits", false, "fill a manager with each kind of large service")

// capped starts a daemon that the kernel kills if it takes more than 2 GiB.
func capped(t *testing.T) *daemon {
	t.Helper()
	requireTools(t)
	root, limit, swap := "/sys/fs/cgroup/memory", "memory.limit_in_bytes", "memory.swappiness"
	if _, err := os.Stat(filepath.Join(root, limit)); err != nil { // cgroup v2
		root, limit, swap = "/sys/fs/cgroup", "memory.max", "memory.swap.max"
	}
	dir, err := os.MkdirTemp(root, "satl-e2e-")
	if err != nil {
		t.Skipf("cannot create a cgroup: %v", err)
	}
	t.Cleanup(func() {
		eventually(t, 10*time.Second, "the cgroup can be removed", func() bool { return os.Remove(dir) == nil })
	})
	if err := os.WriteFile(filepath.Join(dir, limit), []byte("2G"), 0); err != nil {
		t.Skipf("cannot limit memory: %v", err)
	}
	if err := os.WriteFile(filepath.Join(dir, swap), []byte("0"), 0); err != nil {
		t.Logf("swap is not limited: %v", err)
	}
	d := loaded(t, "--log-level", "info")
	d.term()
	d.cgroup = dir
	d.start()
	return d
}

// logPeak logs the daemon's highest resident memory, which includes the mapped pages of raft's log.
func (d *daemon) logPeak(after string) {
	d.t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", d.cmd.Process.Pid))
	if err != nil {
		d.t.Fatal(err)
	}
	d.t.Logf("after %s: %s", after, regexp.MustCompile(`(VmHWM|RssAnon):.*`).FindAll(status, -1))
}

func manyLabels(n int) map[string]string {
	labels := make(map[string]string, n)
	for i := range n {
		labels["l"+strconv.Itoa(i)] = "v"
	}
	return labels
}

func containerLabels(n int) option {
	return func(s *swarm.ServiceSpec) { s.TaskTemplate.ContainerSpec.Labels = manyLabels(n) }
}

func variable(value string) option {
	return func(s *swarm.ServiceSpec) { s.TaskTemplate.ContainerSpec.Env = []string{"A=" + value} }
}

// onNoNode keeps the tasks of a service pending.
func onNoNode(s *swarm.ServiceSpec) {
	s.TaskTemplate.Placement = &swarm.Placement{Constraints: []string{"node.labels.absent==true"}}
}

// accepts posts a request, which must succeed or be refused for the named limit.
func (d *daemon) accepts(limit, path string, body any) bool {
	d.t.Helper()
	status, answer := d.call("POST", path, body)
	if status >= 300 && (status != http.StatusBadRequest || !bytes.Contains(answer, []byte(`the limit \"`+limit))) {
		d.t.Fatalf("POST %s: %d %.300s, want 400 with the limit %q", path, status, answer, limit)
	}
	return status < 300
}

// awaitTasks waits until the tasks satisfy ok: those that match filters in JSON, or all for "".
func (d *daemon) awaitTasks(what, filters string, ok func(all, pending int) bool) {
	d.t.Helper()
	eventually(d.t, 2*time.Minute, what, func() bool {
		var tasks []task
		var list bytes.Buffer
		if err := errors.Join(d.download("/tasks?filters="+url.QueryEscape(filters), &list), json.Unmarshal(list.Bytes(), &tasks)); err != nil {
			d.t.Fatal(err)
		}
		pending := 0
		for _, t := range tasks {
			if strings.HasPrefix(t.Status.Err, "no suitable node") {
				pending++
			}
		}
		return ok(len(tasks), pending)
	})
}

// download copies a response to w. It retries while the daemon loads its store or serves other lists.
func (d *daemon) download(path string, w io.Writer) error {
	for start := time.Now(); ; {
		asked := time.Now()
		resp, err := unixClient(d.sock, testutil.Scaled(time.Minute)).Get("http://satl" + path)
		if err != nil {
			return err
		}
		if resp.StatusCode == http.StatusOK {
			_, err = io.Copy(w, resp.Body)
			return errors.Join(err, resp.Body.Close())
		}
		resp.Body.Close()
		if resp.StatusCode != http.StatusServiceUnavailable || testutil.Expired(start, time.Minute) {
			return fmt.Errorf("GET %s: %s", path, resp.Status)
		}
		testutil.Pause(asked)
	}
}

// readAtOnce has several clients read each path at the same time.
func (d *daemon) readAtOnce(paths ...string) {
	d.t.Helper()
	var g errgroup.Group
	for i := range 4 * len(paths) {
		g.Go(func() error { return d.download(paths[i%len(paths)], io.Discard) })
	}
	if err := g.Wait(); err != nil {
		d.t.Fatal(err)
	}
}

func TestLimitsRefuse(t *testing.T) {
	t.Parallel()
	d := capped(t)
	var cluster swarm.Swarm
	var nodes []swarm.Node
	var secret swarm.Secret
	d.create("idle", nil, containerLabels(1000), replicas(0))
	d.docker("volume", "create", "large")
	d.mustCall("POST", "/secrets/create", swarm.SecretSpec{Annotations: swarm.Annotations{Name: "large"}, Data: []byte("x")}, nil)
	d.mustCall("GET", "/secrets/large", nil, &secret)
	d.mustCall("GET", "/swarm", nil, &cluster)
	d.mustCall("GET", "/nodes", nil, &nodes)
	large := swarm.Annotations{Name: "large", Labels: manyLabels(10_000)}
	cluster.Spec.Labels, nodes[0].Spec.Labels = large.Labels, large.Labels
	update := func(path string, m swarm.Meta) string {
		return fmt.Sprintf("%s/update?version=%d", path, m.Version.Index)
	}
	half := func(name string) swarm.ServiceSpec {
		return serviceSpec(name, nil, containerLabels(1000), replicas(400))
	}
	const endless = "{{range 99999999999}}xxxxxxxx{{end}}"
	for _, c := range []struct {
		limit, path string
		body        any
	}{
		{"service spec", "/services/create", serviceSpec("s", nil, onNoNode, containerLabels(100_000), replicas(500))},
		{"workload", "/services/create", serviceSpec("s", nil, onNoNode, containerLabels(10_000), replicas(500))},
		{"workload", update("/services/idle", d.service("idle").Meta), serviceSpec("idle", nil, onNoNode, containerLabels(1000), replicas(5000))},
		{"workload", "/satl/v1/stacks/check", satl.Stack{Services: []swarm.ServiceSpec{half("a"), half("b")}}},
		{"tasks of a service", "/services/create", serviceSpec("s", nil, onNoNode, replicas(1<<63))},
		{"template output", "/services/create", serviceSpec("s", nil, variable(endless))},
		{"template output", "/configs/create", swarm.ConfigSpec{Annotations: swarm.Annotations{Name: "c"}, Data: []byte(endless), Templating: &swarm.Driver{Name: "golang"}}},
		{"request entries", "/satl/v1/stacks/check", json.RawMessage(`{"Services":[` + strings.Repeat("{},", 1_300_000) + `{}]}`)},
		{"object spec", "/networks/create", network.CreateRequest{Name: "n", CreateOptions: network.CreateOptions{Labels: large.Labels}}},
		{"object spec", "/networks/create", network.CreateRequest{Name: "n", CreateOptions: network.CreateOptions{Driver: "overlay", Labels: large.Labels}}},
		{"object spec", "/configs/create", swarm.ConfigSpec{Annotations: large, Data: []byte("x")}},
		{"object spec", "/secrets/create", swarm.SecretSpec{Annotations: large, Data: []byte("x")}},
		{"object spec", update("/secrets/large", secret.Meta), swarm.SecretSpec{Annotations: large}},
		{"object spec", "/volumes/create", volume.CreateOptions{Labels: large.Labels}},
		{"object spec", "/satl/v1/volumes/large/update", satl.UpdateVolume{AddLabels: large.Labels}},
		{"object spec", update("/nodes/"+nodes[0].ID, nodes[0].Meta), nodes[0].Spec},
		{"object spec", update("/swarm", cluster.Meta), cluster.Spec},
		{"object spec", "/swarm/init", swarm.InitRequest{Spec: cluster.Spec}},
	} {
		if d.accepts(c.limit, c.path, c.body) {
			t.Errorf("POST %s is accepted, want it refused for the limit %q", c.path, c.limit)
		}
	}
}

// A manager that is filled up to the limits lists, updates and removes what it has, also after a crash.
func TestLimitsFit(t *testing.T) {
	for _, c := range []struct {
		name     string
		shape    option
		replicas int // of each service
	}{
		{"labels", containerLabels(7200), 10}, // Go's maps are at their emptiest
		{"text", variable(strings.Repeat("x", 500_000)), 10},
		{"tasks", containerLabels(0), 1000},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.name != "labels" && !*allLimits {
				t.Skip("takes minutes; run with -all-limits")
			}
			d := capped(t)
			configs, services := 0, 0
			for d.accepts("secrets and configs", "/configs/create", swarm.ConfigSpec{Annotations: swarm.Annotations{Name: fmt.Sprint("c", configs)}, Data: make([]byte, 1e6)}) {
				configs++
			}
			for d.accepts("workload", "/services/create", serviceSpec(fmt.Sprint("s", services), nil, onNoNode, c.shape, replicas(uint64(c.replicas)))) {
				services++
			}
			want := services * c.replicas
			for i := range services {
				d.awaitTasks("all tasks are pending", fmt.Sprintf(`{"service":["s%d"]}`, i), func(_, pending int) bool { return pending == c.replicas })
			}
			d.logPeak(fmt.Sprintf("creating %d configs and %d tasks", configs, want))
			for i := range services {
				if err := d.change(fmt.Sprint("s", i), func(s *swarm.ServiceSpec) {
					s.TaskTemplate.ForceUpdate++
					s.UpdateConfig = &swarm.UpdateConfig{Parallelism: 0}
				}); err != nil {
					t.Fatal(err)
				}
			}
			d.awaitTasks("tasks are replaced", `{"desired-state":["ready","shutdown"]}`, func(all, _ int) bool { return all > 0 })
			d.readAtOnce("/tasks", "/services?status=true", "/configs", "/satl/v1/services/s0/health", "/services/s0/logs?stdout=1")
			d.logPeak("updates and lists")
			d.kill()
			d.start()
			d.awaitTasks("the tasks are back", "", func(all, _ int) bool { return all >= want })
			for i := range services {
				d.docker("service", "rm", fmt.Sprint("s", i))
			}
			d.awaitTasks("all tasks are gone", "", func(all, _ int) bool { return all == 0 })
			d.logPeak("a restart and the removal")
		})
	}
}

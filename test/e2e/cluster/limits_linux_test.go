// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: limits the daemon's memory with a cgroup.

package cluster

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/api/types/volume"
	"golang.org/x/sync/errgroup"

	"satld/api/satl"
	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

var allLimits = flag.Bool("all-limits", false, "fill a manager with each kind of large service")

// capped starts a daemon that the kernel kills if it takes more than 2 GiB.
func capped(t *testing.T) *harness.Daemon {
	t.Helper()
	memory := harness.NewMemory(t, "2G")
	d := harness.Loaded(t, "--log-level", "info")
	memory.Confine(d)
	return d
}

func manyLabels(n int) map[string]string {
	labels := make(map[string]string, n)
	for i := range n {
		labels["l"+strconv.Itoa(i)] = "v"
	}
	return labels
}

func containerLabels(n int) harness.Option {
	return func(s *swarm.ServiceSpec) { s.TaskTemplate.ContainerSpec.Labels = manyLabels(n) }
}

func variable(value string) harness.Option {
	return func(s *swarm.ServiceSpec) { s.TaskTemplate.ContainerSpec.Env = []string{"A=" + value} }
}

// onNoNode keeps the tasks of a service pending.
func onNoNode(s *swarm.ServiceSpec) {
	s.TaskTemplate.Placement = &swarm.Placement{Constraints: []string{"node.labels.absent==true"}}
}

// accepts posts a request, which must succeed or be refused for the named limit.
func accepts(d *harness.Daemon, limit, path string, body any) bool {
	d.T.Helper()
	status, answer := d.Call("POST", path, body)
	if status >= 300 && (status != http.StatusBadRequest || !bytes.Contains(answer, []byte(`the limit \"`+limit))) {
		d.T.Fatalf("POST %s: %d %.300s, want 400 with the limit %q", path, status, answer, limit)
	}
	return status < 300
}

// awaitTasks waits until the tasks satisfy ok: those that match filters in JSON, or all for "".
func awaitTasks(d *harness.Daemon, what, filters string, ok func(all, pending int) bool) {
	d.T.Helper()
	harness.Eventually(d.T, 2*time.Minute, what, func() bool {
		var tasks []harness.Task
		var list bytes.Buffer
		if err := errors.Join(download(d, "/tasks?filters="+url.QueryEscape(filters), &list), json.Unmarshal(list.Bytes(), &tasks)); err != nil {
			d.T.Fatal(err)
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
func download(d *harness.Daemon, path string, w io.Writer) error {
	for start := time.Now(); ; {
		asked := time.Now()
		resp, err := harness.UnixClient(d.Sock, testutil.Scaled(time.Minute)).Get("http://satl" + path)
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
func readAtOnce(d *harness.Daemon, paths ...string) {
	d.T.Helper()
	var g errgroup.Group
	for i := range 4 * len(paths) {
		g.Go(func() error { return download(d, paths[i%len(paths)], io.Discard) })
	}
	if err := g.Wait(); err != nil {
		d.T.Fatal(err)
	}
}

func TestLimitsRefuse(t *testing.T) {
	harness.Parallel(t)
	d := capped(t)
	var cluster swarm.Swarm
	var nodes []swarm.Node
	var secret swarm.Secret
	d.Create("idle", nil, containerLabels(1000), harness.Replicas(0))
	d.Docker("volume", "create", "large")
	d.MustCall("POST", "/secrets/create", swarm.SecretSpec{Annotations: swarm.Annotations{Name: "large"}, Data: []byte("x")}, nil)
	d.MustCall("GET", "/secrets/large", nil, &secret)
	d.MustCall("GET", "/swarm", nil, &cluster)
	d.MustCall("GET", "/nodes", nil, &nodes)
	large := swarm.Annotations{Name: "large", Labels: manyLabels(10_000)}
	cluster.Spec.Labels, nodes[0].Spec.Labels = large.Labels, large.Labels
	update := func(path string, m swarm.Meta) string {
		return fmt.Sprintf("%s/update?version=%d", path, m.Version.Index)
	}
	half := func(name string) swarm.ServiceSpec {
		return harness.ServiceSpec(name, nil, containerLabels(1000), harness.Replicas(400))
	}
	const endless = "{{range 99999999999}}xxxxxxxx{{end}}"
	for _, c := range []struct {
		limit, path string
		body        any
	}{
		{"service spec", "/services/create", harness.ServiceSpec("s", nil, onNoNode, containerLabels(100_000), harness.Replicas(500))},
		{"workload", "/services/create", harness.ServiceSpec("s", nil, onNoNode, containerLabels(10_000), harness.Replicas(500))},
		{"workload", update("/services/idle", d.Service("idle").Meta), harness.ServiceSpec("idle", nil, onNoNode, containerLabels(1000), harness.Replicas(5000))},
		{"workload", "/satl/v1/stacks/check", satl.Stack{Services: []swarm.ServiceSpec{half("a"), half("b")}}},
		{"tasks of a service", "/services/create", harness.ServiceSpec("s", nil, onNoNode, harness.Replicas(1<<63))},
		{"template output", "/services/create", harness.ServiceSpec("s", nil, variable(endless))},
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
		if accepts(d, c.limit, c.path, c.body) {
			t.Errorf("POST %s is accepted, want it refused for the limit %q", c.path, c.limit)
		}
	}
}

// A manager that is filled up to the limits lists, updates and removes what it has, also after a crash.
func TestLimitsFit(t *testing.T) {
	harness.Alone(t)
	for _, c := range []struct {
		name     string
		shape    harness.Option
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
			for accepts(d, "secrets and configs", "/configs/create", swarm.ConfigSpec{Annotations: swarm.Annotations{Name: fmt.Sprint("c", configs)}, Data: make([]byte, 1e6)}) {
				configs++
			}
			for accepts(d, "workload", "/services/create", harness.ServiceSpec(fmt.Sprint("s", services), nil, onNoNode, c.shape, harness.Replicas(uint64(c.replicas)))) {
				services++
			}
			want := services * c.replicas
			for i := range services {
				awaitTasks(d, "all tasks are pending", fmt.Sprintf(`{"service":["s%d"]}`, i), func(_, pending int) bool { return pending == c.replicas })
			}
			d.LogPeak(fmt.Sprintf("creating %d configs and %d tasks", configs, want))
			for i := range services {
				if err := d.Change(fmt.Sprint("s", i), func(s *swarm.ServiceSpec) {
					s.TaskTemplate.ForceUpdate++
					s.UpdateConfig = &swarm.UpdateConfig{Parallelism: 0}
				}); err != nil {
					t.Fatal(err)
				}
			}
			awaitTasks(d, "tasks have successors", "", func(all, _ int) bool { return all > want })
			readAtOnce(d, "/tasks", "/services?status=true", "/configs", "/satl/v1/services/s0/health", "/services/s0/logs?stdout=1")
			d.LogPeak("updates and lists")
			d.Kill()
			d.Start()
			awaitTasks(d, "the tasks are back", "", func(all, _ int) bool { return all >= want })
			for i := range services {
				d.Docker("service", "rm", fmt.Sprint("s", i))
			}
			awaitTasks(d, "all tasks are gone", "", func(all, _ int) bool { return all == 0 })
			d.LogPeak("a restart and the removal")
		})
	}
}

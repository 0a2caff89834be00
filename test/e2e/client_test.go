// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/events"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"
	"github.com/miekg/dns"

	"satld/test/testutil"
)

// forTest returns the daemon bound to another test, which then fails if a call
// fails. Only the test that created the daemon may stop and start it.
func (d *daemon) forTest(t *testing.T) *daemon {
	c := *d
	c.t = t
	return &c
}

// unixClient returns an HTTP client for a unix socket. It opens a new
// connection for each request, so that no request is sent twice.
func unixClient(sock string, timeout time.Duration) *http.Client {
	return &http.Client{Timeout: timeout, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", sock)
		},
	}}
}

// call sends an HTTP request to the daemon, with body as JSON.
func (d *daemon) call(method, path string, body any) (status int, answer []byte) {
	d.t.Helper()
	var in io.Reader
	if body != nil {
		data, err := json.Marshal(body)
		if err != nil {
			d.t.Fatal(err)
		}
		in = bytes.NewReader(data)
	}
	req, err := http.NewRequest(method, "http://satl/v1.47"+path, in)
	if err != nil {
		d.t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	client := unixClient(d.sock, 60*time.Second)
	resp, err := client.Do(req)
	if err != nil {
		d.t.Fatalf("%s %s: %v", method, path, err)
	}
	defer resp.Body.Close()
	answer, err = io.ReadAll(resp.Body)
	if err != nil {
		d.t.Fatalf("%s %s: %v", method, path, err)
	}
	return resp.StatusCode, answer
}

// mustCall is call for a request that must succeed. It decodes the answer into
// into.
func (d *daemon) mustCall(method, path string, body, into any) {
	d.t.Helper()
	status, answer := d.call(method, path, body)
	if status >= 300 {
		d.t.Fatalf("%s %s: %d %s", method, path, status, answer)
	}
	if into != nil {
		if err := json.Unmarshal(answer, into); err != nil {
			d.t.Fatalf("%s %s: %v in %s", method, path, err, answer)
		}
	}
}

// option changes the spec of a service.
type option func(*swarm.ServiceSpec)

func command(argv ...string) option {
	return func(s *swarm.ServiceSpec) { s.TaskTemplate.ContainerSpec.Command = argv }
}

func image(ref string) option {
	return func(s *swarm.ServiceSpec) { s.TaskTemplate.ContainerSpec.Image = ref }
}

func replicas(n uint64) option {
	return func(s *swarm.ServiceSpec) { s.Mode.Replicated.Replicas = &n }
}

func grace(d time.Duration) option {
	return func(s *swarm.ServiceSpec) { s.TaskTemplate.ContainerSpec.StopGracePeriod = &d }
}

func label(key, value string) option {
	return func(s *swarm.ServiceSpec) { s.Labels = map[string]string{key: value} }
}

func publish(port int) option {
	return func(s *swarm.ServiceSpec) {
		s.EndpointSpec = &swarm.EndpointSpec{Ports: []swarm.PortConfig{{Protocol: "tcp", TargetPort: 80, PublishedPort: uint32(port)}}}
	}
}

// bindControl mounts a host directory at /ctl, so that a test can steer probes
// without exec.
func bindControl(dir string) option {
	return func(s *swarm.ServiceSpec) {
		s.TaskTemplate.ContainerSpec.Mounts = []mount.Mount{{Type: mount.TypeBind, Source: dir, Target: "/ctl"}}
	}
}

// restarts makes satld replace tasks that end, after a delay.
func restarts(delay time.Duration) option {
	return func(s *swarm.ServiceSpec) {
		s.TaskTemplate.RestartPolicy = &swarm.RestartPolicy{Condition: swarm.RestartPolicyConditionAny, Delay: &delay}
	}
}

// serviceSpec returns a service with one task of app:1 and the given
// healthcheck. The task is not replaced when it ends.
func serviceSpec(name string, hc *container.HealthConfig, opts ...option) swarm.ServiceSpec {
	one, second := uint64(1), time.Second
	s := swarm.ServiceSpec{
		Annotations: swarm.Annotations{Name: name},
		TaskTemplate: swarm.TaskSpec{
			ContainerSpec: &swarm.ContainerSpec{Image: "app:1", Healthcheck: hc, StopGracePeriod: &second},
			RestartPolicy: &swarm.RestartPolicy{Condition: swarm.RestartPolicyConditionNone},
		},
		Mode: swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: &one}},
	}
	for _, o := range opts {
		o(&s)
	}
	return s
}

// create creates a service and returns the warnings of the daemon.
func (d *daemon) create(name string, hc *container.HealthConfig, opts ...option) (warnings []string) {
	d.t.Helper()
	var created swarm.ServiceCreateResponse
	d.mustCall("POST", "/services/create", serviceSpec(name, hc, opts...), &created)
	return created.Warnings
}

func (d *daemon) service(name string) swarm.Service {
	d.t.Helper()
	var s swarm.Service
	d.mustCall("GET", "/services/"+name, nil, &s)
	return s
}

// change updates the spec of a service. The error is the daemon's refusal.
func (d *daemon) change(name string, edit func(*swarm.ServiceSpec)) error {
	d.t.Helper()
	s := d.service(name)
	edit(&s.Spec)
	if status, answer := d.call("POST", "/services/"+s.ID+"/update?version="+strconv.FormatUint(s.Version.Index, 10), s.Spec); status != http.StatusOK {
		return errors.New(strconv.Itoa(status) + " " + string(answer))
	}
	return nil
}

func (d *daemon) remove(name string) {
	d.t.Helper()
	d.mustCall("DELETE", "/services/"+name, nil, nil)
}

// shell returns a CMD-SHELL probe, cmd a CMD probe.
func shell(line string, more ...func(*container.HealthConfig)) *container.HealthConfig {
	return probe([]string{"CMD-SHELL", line}, more...)
}

func cmd(argv ...string) *container.HealthConfig { return probe(append([]string{"CMD"}, argv...)) }

// probe returns a healthcheck that runs every second and, unless more changes
// that, tolerates more failures than any test produces.
func probe(test []string, more ...func(*container.HealthConfig)) *container.HealthConfig {
	hc := &container.HealthConfig{Test: test, Interval: time.Second, Timeout: patient, Retries: 1000}
	for _, m := range more {
		m(hc)
	}
	return hc
}

// probePath and probePort are the flags of `service create` for an HTTP probe of the test server. Tests
// that are not about the kind of probe use it, because it starts no processes.
const (
	probePath = "--container-label=satl.health.http=/health"
	probePort = "--container-label=satl.health.http.port=80"
)

// patient is the timeout of a probe that must not time out on a busy machine.
const patient = 10 * time.Second

func timing(interval, timeout time.Duration, retries int) func(*container.HealthConfig) {
	return func(hc *container.HealthConfig) { hc.Interval, hc.Timeout, hc.Retries = interval, timeout, retries }
}

func starting(period, interval time.Duration) func(*container.HealthConfig) {
	return func(hc *container.HealthConfig) { hc.StartPeriod, hc.StartInterval = period, interval }
}

// findContainer inspects a container by any of its names. ok is false if there
// is none.
func (d *daemon) findContainer(name string) (c container.InspectResponse, ok bool) {
	d.t.Helper()
	status, answer := d.call("GET", "/containers/"+name+"/json", nil)
	if status == http.StatusNotFound {
		return c, false
	}
	if err := json.Unmarshal(answer, &c); err != nil || status != http.StatusOK || c.ContainerJSONBase == nil {
		d.t.Fatalf("inspect %s: %d %s (%v)", name, status, answer, err)
	}
	return c, true
}

// awaitContainer waits until the named container satisfies ok.
func (d *daemon) awaitContainer(within time.Duration, name, what string, ok func(container.InspectResponse) bool) (c container.InspectResponse) {
	d.t.Helper()
	var there bool
	start := time.Now()
	for {
		looked := time.Now()
		if c, there = d.findContainer(name); there && ok(c) {
			return c
		}
		if testutil.Expired(start, within) {
			state, _ := json.Marshal(c.ContainerJSONBase)
			d.t.Fatalf("container %s is not %s after %v: %s", name, what, within, state)
		}
		testutil.Pause(looked)
	}
}

// awaitHealth waits until the container's health status is verdict.
func (d *daemon) awaitHealth(within time.Duration, name, verdict string) container.InspectResponse {
	d.t.Helper()
	return d.awaitContainer(within, name, verdict, func(c container.InspectResponse) bool {
		return c.State.Health != nil && c.State.Health.Status == verdict
	})
}

// awaitProbes waits until the container's health log has at least n results.
func (d *daemon) awaitProbes(within time.Duration, name string, n int) container.InspectResponse {
	d.t.Helper()
	return d.awaitContainer(within, name, "probed "+strconv.Itoa(n)+" times", func(c container.InspectResponse) bool {
		return c.State.Health != nil && len(c.State.Health.Log) >= n
	})
}

// awaitTask waits until a task of the service satisfies ok.
func (d *daemon) awaitTask(within time.Duration, service, what string, ok func(task) bool) (found task) {
	d.t.Helper()
	start := time.Now()
	for {
		looked := time.Now()
		tasks := d.tasks(service)
		if i := slices.IndexFunc(tasks, ok); i >= 0 {
			return tasks[i]
		}
		if testutil.Expired(start, within) {
			d.t.Fatalf("no task of service %s is %s after %v: %+v", service, what, within, tasks)
		}
		testutil.Pause(looked)
	}
}

func failed(t task) bool { return t.Status.State == "failed" }

// address returns a container's address outside the ingress network.
func address(t *testing.T, c container.InspectResponse) string {
	t.Helper()
	for name, ep := range c.NetworkSettings.Networks {
		if name != "ingress" { // tasks have no names there
			return ep.IPAddress
		}
	}
	t.Fatalf("%s has no address", c.Name)
	return ""
}

// events returns the daemon's events since a moment. filters is as in `docker
// events`; empty selects all.
func (d *daemon) events(since time.Time, filters string) (list []events.Message) {
	d.t.Helper()
	q := url.Values{"since": {stamp(since)}, "until": {stamp(time.Now())}}
	if filters != "" {
		q.Set("filters", filters)
	}
	_, answer := d.call("GET", "/events?"+q.Encode(), nil)
	dec := json.NewDecoder(bytes.NewReader(answer))
	for {
		var m events.Message
		if err := dec.Decode(&m); err == io.EOF {
			return list
		} else if err != nil {
			d.t.Fatal(err)
		}
		list = append(list, m)
	}
}

func stamp(t time.Time) string {
	return strconv.FormatInt(t.Unix(), 10) + "." + strings.Repeat("0", 9-len(strconv.Itoa(t.Nanosecond()))) + strconv.Itoa(t.Nanosecond())
}

// lookupHost asks the daemon's resolver for the IPv4 addresses of name, as a
// client on the host. err is set if the answer is missing or is not NOERROR.
func (d *daemon) lookupHost(name string) (addrs []string, ttl uint32, err error) {
	q := new(dns.Msg).SetQuestion(name+".", dns.TypeA)
	r, _, err := (&dns.Client{Timeout: 2 * time.Second}).Exchange(q, d.subnet+".0.1:53")
	if err != nil {
		return nil, 0, err
	}
	if r.Rcode != dns.RcodeSuccess {
		return nil, 0, errors.New(dns.RcodeToString[r.Rcode])
	}
	for _, rr := range r.Answer {
		if a, ok := rr.(*dns.A); ok {
			addrs = append(addrs, a.A.String())
			ttl = max(ttl, a.Hdr.Ttl)
		}
	}
	slices.Sort(addrs)
	return addrs, ttl, nil
}

// resolve is lookupHost for a lookup that must succeed.
func (d *daemon) resolve(name string) []string {
	d.t.Helper()
	addrs, ttl, err := d.lookupHost(name)
	if err != nil {
		d.t.Fatalf("resolve %s: %v", name, err)
	}
	if ttl > 5 {
		d.t.Errorf("%s has TTL %d, want at most 5", name, ttl)
	}
	return addrs
}

// SPDX-License-Identifier: BSD-2-Clause

package harness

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

// ForTest returns the daemon bound to another test, which then fails if a call
// fails. Only the test that created the daemon may stop and start it.
func (d *Daemon) ForTest(t *testing.T) *Daemon {
	c := *d
	c.T = t
	return &c
}

// UnixClient returns an HTTP client for a unix socket. It opens a new
// connection for each request, so that no request is sent twice.
func UnixClient(sock string, timeout time.Duration) *http.Client {
	return &http.Client{Timeout: timeout, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", sock)
		},
	}}
}

// Call sends an HTTP request to the daemon, with body as JSON.
func (d *Daemon) Call(method, path string, body any) (status int, answer []byte) {
	d.T.Helper()
	var in io.Reader
	if body != nil {
		data, err := json.Marshal(body)
		if err != nil {
			d.T.Fatal(err)
		}
		in = bytes.NewReader(data)
	}
	req, err := http.NewRequest(method, "http://satl/v1.47"+path, in)
	if err != nil {
		d.T.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	client := UnixClient(d.Sock, testutil.Stretched(time.Minute))
	resp, err := client.Do(req)
	if err != nil {
		d.T.Fatalf("%s %s: %v", method, path, err)
	}
	defer resp.Body.Close()
	answer, err = io.ReadAll(resp.Body)
	if err != nil {
		d.T.Fatalf("%s %s: %v", method, path, err)
	}
	return resp.StatusCode, answer
}

// MustCall is call for a request that must succeed. It decodes the answer into
// into.
func (d *Daemon) MustCall(method, path string, body, into any) {
	d.T.Helper()
	status, answer := d.Call(method, path, body)
	if status >= 300 {
		d.T.Fatalf("%s %s: %d %s", method, path, status, answer)
	}
	if into != nil {
		if err := json.Unmarshal(answer, into); err != nil {
			d.T.Fatalf("%s %s: %v in %s", method, path, err, answer)
		}
	}
}

// Option changes the spec of a service.
type Option func(*swarm.ServiceSpec)

// Command sets the command of the tasks.
func Command(argv ...string) Option {
	return func(s *swarm.ServiceSpec) { s.TaskTemplate.ContainerSpec.Command = argv }
}

// Image sets the image of the tasks.
func Image(ref string) Option {
	return func(s *swarm.ServiceSpec) { s.TaskTemplate.ContainerSpec.Image = ref }
}

// Replicas sets the number of tasks.
func Replicas(n uint64) Option {
	return func(s *swarm.ServiceSpec) { s.Mode.Replicated.Replicas = &n }
}

// Grace sets the stop grace period.
func Grace(d time.Duration) Option {
	return func(s *swarm.ServiceSpec) { s.TaskTemplate.ContainerSpec.StopGracePeriod = &d }
}

// Label gives the service this label and no other.
func Label(key, value string) Option {
	return func(s *swarm.ServiceSpec) { s.Labels = map[string]string{key: value} }
}

// Publish publishes port 80 of the tasks on a TCP port.
func Publish(port int) Option {
	return func(s *swarm.ServiceSpec) {
		s.EndpointSpec = &swarm.EndpointSpec{Ports: []swarm.PortConfig{{Protocol: "tcp", TargetPort: 80, PublishedPort: uint32(port)}}}
	}
}

// BindControl mounts a host directory at /ctl, so that a test can steer probes
// without exec.
func BindControl(dir string) Option {
	return func(s *swarm.ServiceSpec) {
		s.TaskTemplate.ContainerSpec.Mounts = []mount.Mount{{Type: mount.TypeBind, Source: dir, Target: "/ctl"}}
	}
}

// Restarts makes satld replace tasks that end, after a delay.
func Restarts(delay time.Duration) Option {
	return func(s *swarm.ServiceSpec) {
		s.TaskTemplate.RestartPolicy = &swarm.RestartPolicy{Condition: swarm.RestartPolicyConditionAny, Delay: &delay}
	}
}

// ServiceSpec returns a service with one task of app:1 and the given
// healthcheck. The task is not replaced when it ends.
func ServiceSpec(name string, hc *container.HealthConfig, opts ...Option) swarm.ServiceSpec {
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

// Create creates a service and returns the warnings of the daemon.
func (d *Daemon) Create(name string, hc *container.HealthConfig, opts ...Option) (warnings []string) {
	d.T.Helper()
	var created swarm.ServiceCreateResponse
	d.MustCall("POST", "/services/create", ServiceSpec(name, hc, opts...), &created)
	return created.Warnings
}

// Service inspects a service.
func (d *Daemon) Service(name string) swarm.Service {
	d.T.Helper()
	var s swarm.Service
	d.MustCall("GET", "/services/"+name, nil, &s)
	return s
}

// EffectiveSpec returns the spec of a service with all defaults.
func (d *Daemon) EffectiveSpec(name string) swarm.ServiceSpec {
	d.T.Helper()
	var s swarm.Service
	d.MustCall("GET", "/services/"+name+"?insertDefaults=true", nil, &s)
	return s.Spec
}

// Change updates the spec of a service. The error is the daemon's refusal.
func (d *Daemon) Change(name string, edit func(*swarm.ServiceSpec)) error {
	d.T.Helper()
	s := d.Service(name)
	edit(&s.Spec)
	if status, answer := d.Call("POST", "/services/"+s.ID+"/update?version="+strconv.FormatUint(s.Version.Index, 10), s.Spec); status != http.StatusOK {
		return errors.New(strconv.Itoa(status) + " " + string(answer))
	}
	return nil
}

// Remove removes a service.
func (d *Daemon) Remove(name string) {
	d.T.Helper()
	d.MustCall("DELETE", "/services/"+name, nil, nil)
}

// Shell returns a CMD-SHELL probe.
func Shell(line string, more ...func(*container.HealthConfig)) *container.HealthConfig {
	return Probe([]string{"CMD-SHELL", line}, more...)
}

// Cmd returns a CMD probe.
func Cmd(argv ...string) *container.HealthConfig { return Probe(append([]string{"CMD"}, argv...)) }

// Probe returns a healthcheck that runs every second and, unless more changes
// that, tolerates more failures than any test produces.
func Probe(test []string, more ...func(*container.HealthConfig)) *container.HealthConfig {
	hc := &container.HealthConfig{Test: test, Interval: time.Second, Timeout: Patient, Retries: 1000}
	for _, m := range more {
		m(hc)
	}
	return hc
}

// ProbePath and probePort are the flags of `service create` for an HTTP probe of the test server. Tests
// that are not about the kind of probe use it, because it starts no processes.
const (
	ProbePath = "--container-label=satl.health.http=/health"
	ProbePort = "--container-label=satl.health.http.port=80"
)

// Patient is the timeout of a probe that must not time out on a busy machine.
const Patient = 10 * time.Second

// Timing sets the interval, timeout and retries of a probe.
func Timing(interval, timeout time.Duration, retries int) func(*container.HealthConfig) {
	return func(hc *container.HealthConfig) { hc.Interval, hc.Timeout, hc.Retries = interval, timeout, retries }
}

// Starting sets the start period and start interval of a probe.
func Starting(period, interval time.Duration) func(*container.HealthConfig) {
	return func(hc *container.HealthConfig) { hc.StartPeriod, hc.StartInterval = period, interval }
}

// FindContainer inspects a container by any of its names. ok is false if there
// is none.
func (d *Daemon) FindContainer(name string) (c container.InspectResponse, ok bool) {
	d.T.Helper()
	status, answer := d.Call("GET", "/containers/"+name+"/json", nil)
	if status == http.StatusNotFound {
		return c, false
	}
	if err := json.Unmarshal(answer, &c); err != nil || status != http.StatusOK || c.ContainerJSONBase == nil {
		d.T.Fatalf("inspect %s: %d %s (%v)", name, status, answer, err)
	}
	return c, true
}

// AwaitContainer waits until the named container satisfies ok.
func (d *Daemon) AwaitContainer(within time.Duration, name, what string, ok func(container.InspectResponse) bool) (c container.InspectResponse) {
	d.T.Helper()
	var there bool
	start := time.Now()
	for {
		looked := time.Now()
		if c, there = d.FindContainer(name); there && ok(c) {
			return c
		}
		if testutil.Expired(start, within) {
			state, _ := json.Marshal(c.ContainerJSONBase)
			d.T.Fatalf("container %s is not %s after %v: %s", name, what, within, state)
		}
		testutil.Pause(looked)
	}
}

// AwaitHealth waits until the container's health status is verdict.
func (d *Daemon) AwaitHealth(within time.Duration, name, verdict string) container.InspectResponse {
	d.T.Helper()
	return d.AwaitContainer(within, name, verdict, func(c container.InspectResponse) bool {
		return c.State.Health != nil && c.State.Health.Status == verdict
	})
}

// AwaitProbes waits until the container's health log has at least n results.
func (d *Daemon) AwaitProbes(within time.Duration, name string, n int) container.InspectResponse {
	d.T.Helper()
	return d.AwaitContainer(within, name, "probed "+strconv.Itoa(n)+" times", func(c container.InspectResponse) bool {
		return c.State.Health != nil && len(c.State.Health.Log) >= n
	})
}

// AwaitTask waits until a task of the service satisfies ok.
func (d *Daemon) AwaitTask(within time.Duration, service, what string, ok func(Task) bool) (found Task) {
	d.T.Helper()
	start := time.Now()
	for {
		looked := time.Now()
		tasks := d.Tasks(service)
		if i := slices.IndexFunc(tasks, ok); i >= 0 {
			return tasks[i]
		}
		if testutil.Expired(start, within) {
			d.T.Fatalf("no task of service %s is %s after %v: %+v", service, what, within, tasks)
		}
		testutil.Pause(looked)
	}
}

// Failed reports whether a task has failed.
func Failed(t Task) bool { return t.Status.State == "failed" }

// Address returns a container's address outside the ingress network.
func Address(t *testing.T, c container.InspectResponse) string {
	t.Helper()
	for name, ep := range c.NetworkSettings.Networks {
		if name != "ingress" { // tasks have no names there
			return ep.IPAddress
		}
	}
	t.Fatalf("%s has no address", c.Name)
	return ""
}

// Events returns the daemon's events since a moment. filters is as in `docker
// events`; empty selects all.
func (d *Daemon) Events(since time.Time, filters string) (list []events.Message) {
	d.T.Helper()
	q := url.Values{"since": {Stamp(since)}, "until": {Stamp(time.Now())}}
	if filters != "" {
		q.Set("filters", filters)
	}
	_, answer := d.Call("GET", "/events?"+q.Encode(), nil)
	dec := json.NewDecoder(bytes.NewReader(answer))
	for {
		var m events.Message
		if err := dec.Decode(&m); err == io.EOF {
			return list
		} else if err != nil {
			d.T.Fatal(err)
		}
		list = append(list, m)
	}
}

// Stamp formats a time for the parameters since and until.
func Stamp(t time.Time) string {
	return strconv.FormatInt(t.Unix(), 10) + "." + strings.Repeat("0", 9-len(strconv.Itoa(t.Nanosecond()))) + strconv.Itoa(t.Nanosecond())
}

// LookupHost asks the daemon's resolver for the IPv4 addresses of name, as a
// client on the host. err is set if the answer is missing or is not NOERROR.
func (d *Daemon) LookupHost(name string) (addrs []string, ttl uint32, err error) {
	q := new(dns.Msg).SetQuestion(name+".", dns.TypeA)
	r, _, err := (&dns.Client{Timeout: testutil.Stretched(2 * time.Second)}).Exchange(q, d.Subnet+".0.1:53")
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

// Resolve is lookupHost for a lookup that must succeed.
func (d *Daemon) Resolve(name string) []string {
	d.T.Helper()
	addrs, ttl, err := d.LookupHost(name)
	if err != nil {
		d.T.Fatalf("resolve %s: %v", name, err)
	}
	if ttl > 5 {
		d.T.Errorf("%s has TTL %d, want at most 5", name, ttl)
	}
	return addrs
}

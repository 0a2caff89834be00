// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"satld/internal/util/loop"
	"satld/test/e2e/internal/harness"
	"satld/test/internal/chaos"
	"satld/test/internal/operator"
	"satld/test/internal/schedule"
	"satld/test/nettest"
)

// chaosSite is the cluster of a schedule, with its registry and its faults.
type chaosSite struct {
	*harness.Site
	rec     *chaos.Recorder
	control string // the directory with the recorder's socket
	faults  sync.WaitGroup
	wiring  sync.Mutex // held while drop rules are written
}

func newChaosSite(t *testing.T, s schedule.Schedule) *chaosSite {
	c := &chaosSite{Site: harness.NewSite(t, 0), rec: chaos.NewRecorder()}
	var err error
	c.control, err = os.MkdirTemp(harness.Scratch, "") // t.TempDir can be too long for a socket
	nettest.Must(t, err)
	c.Serve("unix", filepath.Join(c.control, "socket"), c.rec)
	c.Serve("tcp", harness.SiteRegistry, c.registry(s.Managers+s.Workers))
	for i := range s.Managers + s.Workers {
		c.AddNode("--node-name", schedule.Node(i+1).String(), "--insecure-registries", harness.SiteRegistry)
		if i >= s.Managers {
			c.Join(i, "worker")
		} else if i > 0 {
			c.Join(i, "manager")
		}
	}
	harness.Eventually(t, time.Minute, "all nodes are Ready", func() bool {
		return strings.Count(c.Nodes[0].Docker("node", "ls"), " Ready ") == len(c.Nodes)
	})
	return c
}

// registry has the test image under every tag of app. It stalls for nodes with slow pulls.
func (c *chaosSite) registry(nodes int) http.Handler {
	store := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	upload := httptest.NewServer(store)
	defer upload.Close()
	archive, err := harness.AppImage()
	nettest.Must(c.T, err)
	img, err := tarball.ImageFromPath(archive, new(harness.Tag("app:1")))
	nettest.Must(c.T, err)
	nettest.Must(c.T, remote.Write(harness.Tag(upload.Listener.Addr().String()+"/app:v"), img))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for i := range nodes {
			for strings.HasPrefix(r.RemoteAddr, c.Addr(i)+":") && c.rec.Suffers(schedule.Node(i+1), schedule.SlowPulls) {
				if !loop.Sleep(r.Context(), chaos.Tick) {
					return
				}
			}
		}
		if manifest := "/v2/app/manifests/v"; strings.HasPrefix(r.URL.Path, manifest) {
			r.URL.Path = manifest
		}
		store.ServeHTTP(w, r)
	})
}

func (c *chaosSite) operator(n schedule.Node) *operator.Operator {
	return &operator.Operator{
		API: puppetSpecs{harness.UnixClient(c.Nodes[n-1].Sock, 0).Transport, c.control},
		Image: func(s schedule.Service) string {
			if s[schedule.App] == schedule.Missing {
				return fmt.Sprint(harness.SiteRegistry, "/missing:v", s[schedule.Version])
			}
			return fmt.Sprint(harness.SiteRegistry, "/app:v", s[schedule.Version])
		},
	}
}

// puppetSpecs connects the tasks of each spec that passes it to the recorder.
type puppetSpecs struct {
	api     http.RoundTripper
	control string
}

func (p puppetSpecs) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != http.MethodPost || !strings.HasPrefix(r.URL.Path, "/services/") {
		return p.api.RoundTrip(r)
	}
	var spec swarm.ServiceSpec
	if err := json.NewDecoder(r.Body).Decode(&spec); err != nil {
		return nil, err
	}
	if c := spec.TaskTemplate.ContainerSpec; c.Command == nil {
		c.Command, c.Env = []string{"/app", "-puppet", "/ctl/socket"}, append(c.Env, chaos.EnvPlace)
		// A writable directory would count as data, and keep every task on its node.
		c.Mounts = append(c.Mounts, mount.Mount{Type: mount.TypeBind, Source: p.control, Target: "/ctl", ReadOnly: true})
	}
	body, err := json.Marshal(spec)
	if err != nil {
		return nil, err
	}
	r = r.Clone(r.Context())
	r.Body, r.GetBody, r.ContentLength = io.NopCloser(bytes.NewReader(body)), nil, int64(len(body))
	return p.api.RoundTrip(r)
}

func (c *chaosSite) request(service string, i int) {
	c.rec.Request(service, schedule.Node(i+1), func(path string) error {
		_, err := c.Fetch(fmt.Sprintf("%s:%d%s", c.Addr(i), operator.Port(service), path))
		for errors.Unwrap(err) != nil { // without their addresses, equal failures share a line of the timeline
			err = errors.Unwrap(err)
		}
		return err
	})
}

// hold sends a request, and keeps its connection until that ends or ctx is done.
func (c *chaosSite) hold(ctx context.Context, service string, i int) {
	limited, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	conn, err := harness.DialIn(limited, c.ClientNS(), "tcp", fmt.Sprintf("%s:%d", c.Addr(i), operator.Port(service)))
	if err != nil {
		return // request has the same failure
	}
	defer conn.Close()
	answers := bufio.NewReader(conn)
	c.rec.Hold(service, schedule.Node(i+1), func(path string) error {
		_, err := fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: held\r\n\r\n", path)
		if err = errors.Join(err, conn.SetDeadline(time.Now().Add(5*time.Second))); err != nil {
			return err
		}
		response, err := http.ReadResponse(answers, nil)
		if err != nil {
			return err
		}
		if response.StatusCode != http.StatusOK {
			err = errors.New(response.Status)
		}
		return errors.Join(err, response.Body.Close(), conn.SetDeadline(time.Time{}))
	}, func() bool {
		defer context.AfterFunc(ctx, func() { conn.Close() })()
		_, _ = answers.ReadByte() // nothing arrives but the end
		return ctx.Err() == nil
	})
}

// harm starts a fault of a node, which ends in the background.
func (c *chaosSite) harm(step schedule.Step) {
	if step.Op >= schedule.Freeze && c.rec.Away(step.Node) {
		c.rec.Note("  skipped: its daemon is away already")
		return
	}
	i := int(step.Node - 1)
	d, end, repair := c.Nodes[i], c.rec.Begin(step), func() {}
	switch step.Op {
	case schedule.SlowPulls: // the registry asks the recorder
	case schedule.Unplug, schedule.Cut, schedule.CutData:
		c.rewire()
		repair = func() { end(); c.rewire() }
	case schedule.Freeze:
		harness.Signal(c.T, d.Cmd.Process.Pid, syscall.SIGSTOP)
		repair = func() { harness.Signal(c.T, d.Cmd.Process.Pid, syscall.SIGCONT) }
	case schedule.Stop:
		d.Term()
		repair = d.Start
	case schedule.Kill:
		d.Kill()
		repair = d.Start
	case schedule.PowerOff:
		c.powerOff(i)
		repair = func() { c.rec.EndTasks(step.Node); c.Cut(i, false); d.Start() } // one may have been starting
	case schedule.Reboot:
		c.faults.Go(func() {
			d.Shutdown()
			defer c.rec.Begin(schedule.Step{Op: schedule.PowerOff, Node: step.Node})()
			end()
			d.Term()
			c.powerOff(i)
			time.Sleep(step.For)
			c.Cut(i, false)
			d.Start()
			c.rec.Note("end of " + step.String())
		})
		return
	default:
		c.T.Fatalf("cannot play %v", step)
	}
	c.faults.Go(func() {
		defer end()
		time.Sleep(step.For)
		repair()
		c.rec.Note("end of " + step.String())
	})
}

// rewire drops the packets between the nodes that are cut from each other now. The client still reaches all.
func (c *chaosSite) rewire() {
	c.wiring.Lock()
	defer c.wiring.Unlock()
	for i := range c.Nodes {
		setDropRules(c.Site, i, c.dropRules(i)...)
	}
}

func (c *chaosSite) dropRules(i int) (rules []string) {
	for j := range c.Nodes {
		if a, b := schedule.Node(i+1), schedule.Node(j+1); c.rec.Cut(a, b) {
			rules = append(rules, "ip saddr "+c.Addr(j)+" drop")
		} else if c.rec.CutData(a, b) {
			rules = append(rules, "ip saddr "+c.Addr(j)+" udp dport 4789 drop")
		}
	}
	return rules
}

// flush reloads a node's firewall, which has the drop rules.
func (c *chaosSite) flush(n schedule.Node) {
	c.wiring.Lock()
	defer c.wiring.Unlock()
	loadDropRules(c.Site, int(n-1), "flush ruleset\n", c.dropRules(int(n-1)))
}

func (c *chaosSite) powerOff(i int) {
	c.PowerOff(i)
	c.rec.EndTasks(schedule.Node(i + 1))
	c.rewire()
}

// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"context"
	"net/netip"
	"reflect"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"satld/traffic"
)

func endpoint(network, addr string, aliases ...string) traffic.Endpoint {
	return traffic.Endpoint{NetworkID: network, Addr: netip.MustParseAddr(addr), Aliases: aliases}
}

// sequenceOf returns the reports of a node with some backends. The network "bridge" is its own.
func sequenceOf(backends ...traffic.Backend) (*ReportSequence, func() ([]traffic.Backend, <-chan struct{})) {
	s := NewReportSequence("b")
	s.Overlay = func(id string) bool { return id != "bridge" }
	return s, func() ([]traffic.Backend, <-chan struct{}) { return backends, nil }
}

func container(id string, runs bool, endpoints ...traffic.Endpoint) traffic.Backend {
	return traffic.Backend{ContainerID: id, Name: id, Serving: runs, Process: runs, Endpoints: endpoints}
}

// Other nodes learn the names of running containers, for the addresses that the store gave them.
func TestAttached(t *testing.T) {
	s, own := sequenceOf(
		container("db", true, endpoint("bridge", "10.88.0.2"), endpoint("back", "10.0.0.99", "sql"), endpoint("secret", "10.0.1.2", "vault")),
		container("local", true, endpoint("bridge", "10.88.0.3")),
		container("stopped", false, endpoint("back", "10.0.0.3")),
		container("unknown", true, endpoint("back", "10.0.0.4")),
		task("a", "t", true).Backend)
	r, _ := s.Current(own)
	if len(r.Containers) != 2 {
		t.Errorf("reported: %+v", r.Containers)
	}
	got := r.Attached(map[string][]traffic.Endpoint{
		"db":      {endpoint("back", "10.0.0.2"), endpoint("left", "10.0.2.2")},
		"stopped": {endpoint("back", "10.0.0.3")},
	})
	if want := []traffic.Backend{container("db", true, endpoint("back", "10.0.0.2", "sql"))}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestKeepContainers(t *testing.T) {
	earlier := Page{Nodes: []Peer{{ID: "a", Containers: []traffic.Backend{container("db", true)}}}}
	for name, c := range map[string]struct {
		node Peer
		want int
	}{
		"the manager has no report": {Peer{ID: "a", Containers: Report{}.Attached(nil)}, 1},
		"the container has ended":   {Peer{ID: "a", Containers: Report{Boot: "b"}.Attached(nil)}, 0},
		"the node is down":          {Peer{ID: "a", Down: true, Containers: earlier.Nodes[0].Containers}, 0},
		"the node is this one":      {Peer{ID: "self", Containers: earlier.Nodes[0].Containers}, 0},
	} {
		change := Page{Nodes: []Peer{c.node}}.Items()
		keepContainers(change, earlier.Items())
		var v verdicts
		v.init(DefaultSettings(), "self")
		v.apply(change)
		if got := v.update(func(*observed) {}).Changed; len(got) != c.want {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

// A manager that has restarted, and does not poll, gets the containers again.
func TestContainersAreReportedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sent atomic.Int32
		s, own := sequenceOf(container("db", true, endpoint("back", "10.0.0.2")))
		r := &Reporter{Sequence: s, Own: own, Log: quiet, Managers: func() []string { return []string{"m"} },
			Send: func(context.Context, string, Report) error { sent.Add(1); return nil }}
		go r.Run(t.Context())
		time.Sleep(resendInterval + time.Second)
		if sent.Load() != 2 {
			t.Errorf("%d reports", sent.Load())
		}
	})
}

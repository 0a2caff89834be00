// SPDX-License-Identifier: BSD-2-Clause

// Package clones keeps two machines from acting as one node.
//
// A copy of a machine has the node's certificate, so it looks like the node at a new address. The only proof of a
// clone is that another daemon answers with that certificate at the same time. A reboot or a change of address
// never gives that proof. The daemon that the cluster already knows stays, and the newcomer withdraws.
package clones

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/ca"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/rpc"
	"satld/internal/util/loop"
)

const (
	// askTimeout bounds a question to an address, which may be unused by now.
	askTimeout = 2 * time.Second
	// A clone reports to its original every reportInterval, which forgets it after forgetAfter.
	reportInterval, forgetAfter = 3 * time.Second, 20 * time.Second

	runKey = "satl-run" // metadata: Instance.Run
)

// Instance is a daemon that acts as a node.
type Instance struct {
	Run  string // random for each start of the daemon
	Addr string // the one that it advertises
}

// WithRun returns a context whose calls name the run of this daemon.
func WithRun(ctx context.Context, run string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, runKey, run)
}

// RunOf returns the run that a caller has named with WithRun, or "".
func RunOf(ctx context.Context) string {
	return cmp.Or(metadata.ValueFromIncomingContext(ctx, runKey)...)
}

// Identify returns the daemon that acts as a node at an address.
func Identify(ctx context.Context, conns *rpc.Conns, nodeID, addr string) (found Instance, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	err = conns.CallOnce(ctx, nodeID, addr, rpc.CallIdentify, struct{}{}, &found)
	return found, err
}

// Refusal returns the answer to a clone whose original runs at an address. The message is that address.
func Refusal(original string) error { return status.Error(codes.AlreadyExists, original) }

// Error says that this daemon is a clone.
type Error struct{ Original string }

func (e Error) Error() string { return "this machine is a clone of the node at " + e.Original }

// Guard is a node's own part: it says who it is, finds out whether it is a clone, and lists its clones.
type Guard struct {
	// Changed gets a value when the result of Clones has changed.
	Changed chan struct{}

	nodeID  string
	self    Instance
	conns   *rpc.Conns
	refused chan string // the address of a supposed original

	mu      sync.Mutex
	inDoubt bool                 // this daemon is a clone, or is finding that out
	seen    map[string]time.Time // the last report of each clone, by its host
}

// NewGuard returns the guard of a node.
func NewGuard(nodeID string, self Instance, conns *rpc.Conns) *Guard {
	return &Guard{Changed: make(chan struct{}, 1), nodeID: nodeID, self: self, conns: conns, refused: make(chan string, 1), seen: map[string]time.Time{}}
}

// Self returns this daemon.
func (g *Guard) Self() Instance { return g.self }

// Register adds the calls that the guard answers.
func (g *Guard) Register(calls map[string]rpc.Call) {
	calls[rpc.CallIdentify] = rpc.Handle(rpc.AnyNode, func(context.Context, string, struct{}) (Instance, error) { return g.self, nil })
	calls[rpc.CallReportClone] = rpc.Perform(rpc.AnyNode, g.receive)
}

// Observe takes the error of a call that may be a Refusal.
func (g *Guard) Observe(err error) {
	if s := status.Convert(err); s.Code() == codes.AlreadyExists {
		select {
		case g.refused <- s.Message():
		default: // one is being checked
		}
	}
}

// Run checks refusals until ctx is done, and returns an Error if one is right. So no other node can
// make this one withdraw by its word alone.
func (g *Guard) Run(ctx context.Context) error {
	tick := time.NewTicker(reportInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case original := <-g.refused:
			if g.IsCloneOf(ctx, original) {
				return Error{original}
			}
		case <-tick.C:
			g.forget()
		}
	}
}

// IsCloneOf reports whether another daemon acts as this node at an address, and will go on doing so.
func (g *Guard) IsCloneOf(ctx context.Context, addr string) bool {
	g.setDoubt(true)
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	clone := g.conns.CallOnce(ctx, g.nodeID, addr, rpc.CallReportClone, struct{}{}, nil) == nil
	g.setDoubt(clone)
	return clone
}

// ReportTo keeps this clone in its original's list until ctx is done.
func (g *Guard) ReportTo(ctx context.Context, original string) {
	for loop.Sleep(ctx, reportInterval) {
		g.IsCloneOf(ctx, original) // it remains one while the original is away
	}
}

func (g *Guard) setDoubt(doubt bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.inDoubt = doubt
}

// receive notes the caller as a clone of this daemon.
func (g *Guard) receive(ctx context.Context, _ string, _ struct{}) error {
	caller, err := ca.RemoteNode(ctx)
	if err != nil {
		return err
	}
	if caller.NodeID != g.nodeID || caller.ForwardedBy != nil {
		return status.Error(codes.PermissionDenied, "the caller is another node")
	}
	host, _, err := net.SplitHostPort(caller.RemoteAddr)
	if err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.inDoubt {
		// This daemon has called itself, or two ask each other, and must not both withdraw.
		return errors.New("this daemon may be a clone itself")
	}
	if g.seen[host].IsZero() {
		loop.Nudge(g.Changed)
	}
	g.seen[host] = time.Now()
	return nil
}

func (g *Guard) forget() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for host, at := range g.seen {
		if time.Since(at) > forgetAfter {
			delete(g.seen, host)
			loop.Nudge(g.Changed)
		}
	}
}

// Clones returns the hosts on which clones of this node run, sorted.
func (g *Guard) Clones() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Sorted(maps.Keys(g.seen))
}

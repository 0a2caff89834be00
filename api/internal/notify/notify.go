// SPDX-License-Identifier: BSD-2-Clause

// Package notify has the leader record incidents, tells a webhook about them, and calls a heartbeat URL. It has no rules about health.
//
// A pass turns the lasting incidents into a view (view.go), and the planner turns views into messages (plan.go). A
// message is written to a ledger before it is sent, so it is delivered at least once. The leader's ledger is in
// the store. Without a leader nothing can be written there, so the manager that reports this has its own in a file.
//
// Rules: docs/guides/notifications.md.
package notify

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/internal/incident"
	"satld/api/satl"
	"satld/cluster/access"
	"satld/cluster/nodeapi"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
)

// The paths at which a manager serves State, ApplyHere and TestHere to other managers.
const (
	StatePath  = "/satl/v1/notifier"
	ChangePath = StatePath + "/change"
	TestPath   = StatePath + "/test"
)

const (
	// askTimeout is how long a manager waits for the State of another.
	askTimeout = time.Second
	// catchUp is how long a change waits until this manager's store has it.
	catchUp = 5 * time.Second
)

// Cluster is the cluster as a manager sees it.
type Cluster interface {
	access.State
	nodeapi.Cluster
	NodeID() string
	LeaderID() string
	Managers() []api.Peer
	Ended() <-chan struct{}
}

// Notifier sends the messages and heartbeats of a cluster. It runs on every node.
type Notifier struct {
	Cluster   Cluster
	Status    func(ctx context.Context, serviceIDs ...string) (satl.Status, error)
	Failures  incident.Failures
	NodeName  string
	StateDir  string
	Boot      string            // identifies this start of the machine
	Transport http.RoundTripper // nil is the network
	Log       *slog.Logger

	incidents incident.Reader

	mu    sync.Mutex
	state State
	calls map[outcome]int
}

// State is what a manager tells others about its notifications.
type State struct {
	NodeID     string
	Records    bool     // always true: a manager of release 0.7.0 refuses mutes otherwise
	Watching   bool     // it would report a missing leader
	HasLeader  bool     // at the time of the request
	Incidents  []string // about a missing leader
	Deliveries satl.Deliveries
	Stuck      string // why it cannot plan messages

	gap incident.Gap // that no leader has recorded yet
}

// State returns the state of this node.
func (n *Notifier) State(ctx context.Context) State {
	n.mu.Lock()
	s := n.state
	n.mu.Unlock()
	s.Records = true
	s.NodeID, s.HasLeader = n.Cluster.NodeID(), n.Cluster.Manager() && n.missingLeader(ctx) == nil
	return s
}

func (n *Notifier) update(change func(*State)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change(&n.state)
}

// missingLeader returns why this manager has no leader now, or nil.
func (n *Notifier) missingLeader(ctx context.Context) error {
	return access.Within(ctx, 0, n.Cluster.Ready)
}

func (n *Notifier) leads() bool { return n.Cluster.LeaderID() == n.Cluster.NodeID() }

// cluster returns the cluster's object, or an empty one.
func (n *Notifier) cluster() (c *api.Cluster) {
	n.Cluster.Store().View(func(tx store.ReadTx) { c = storepeek.Cluster(tx) })
	return cmp.Or(c, new(api.Cluster))
}

func (n *Notifier) settings() (s settings, err error) {
	n.Cluster.Store().View(func(tx store.ReadTx) { s, _, err = get[settings](tx, settingsID) })
	return s, err
}

// Apply checks a change, and has the leader make it.
func (n *Notifier) Apply(ctx context.Context, c Change) error {
	if err := c.admit(); err != nil {
		return err
	}
	if n.leads() {
		return n.ApplyHere(c)
	}
	if err := n.askLeader(ctx, http.MethodPost, ChangePath, c, nil); err != nil {
		return err
	}
	// A client that reads from this manager next must see its write.
	ctx, cancel := context.WithTimeout(ctx, catchUp)
	defer cancel()
	loop.Until(ctx, 5*time.Millisecond, func() bool {
		s, err := n.settings()
		return err != nil || s.equal(c.of(s))
	})
	return nil
}

// ApplyHere makes a change that Apply has checked, on the leader.
func (n *Notifier) ApplyHere(c Change) error {
	if err := n.Cluster.Store().Update(c.write); err != nil {
		return fmt.Errorf("store the settings of notifications: %w", err)
	}
	n.update(func(s *State) {
		if c.Webhook != nil || c.RemoveWebhook {
			s.Deliveries.Webhook = satl.Delivery{}
		}
		if c.Heartbeat != nil || c.RemoveHeartbeat {
			s.Deliveries.Heartbeat = satl.Delivery{}
		}
	})
	return nil
}

// Test has the leader call each receiver once, since the leader makes the real calls.
func (n *Notifier) Test(ctx context.Context) (d satl.Deliveries, err error) {
	if s, err := n.settings(); err != nil || !s.hasReceiver() {
		return d, cmp.Or(err, fault.NotFound("neither a webhook nor a heartbeat is set: see `satl notify set --help`"))
	}
	if n.leads() {
		return n.TestHere(ctx)
	}
	err = n.askLeader(ctx, http.MethodPost, TestPath, nil, &d)
	return d, err
}

// TestHere calls each receiver once from this node.
func (n *Notifier) TestHere(ctx context.Context) (d satl.Deliveries, err error) {
	s, err := n.settings()
	var calls sync.WaitGroup
	if s.Webhook != nil {
		now := time.Now().UTC()
		key := now.Format("test-20060102T150405.000Z")
		calls.Go(func() {
			d.Webhook = n.record(ctx, toWebhook, n.post(ctx, *s.Webhook, satl.Notification{
				ID: key, Key: key, Event: satl.EventTest, At: now, Cluster: n.cluster().ID, Sender: n.NodeName,
				Title: "notifications work", Findings: []satl.Finding{},
			}))
		})
	}
	if s.Heartbeat != nil {
		d.Heartbeat = n.beat(ctx, *s.Heartbeat)
	}
	calls.Wait()
	return d, err
}

// Show returns the settings without their secrets, and how they work.
func (n *Notifier) Show(ctx context.Context) (satl.Notifications, error) {
	shown := satl.Notifications{Incidents: []string{}, Problems: []string{}}
	s, err := n.settings()
	shown.Mutes = s.Mutes.active(time.Now())
	if err != nil || !s.hasReceiver() {
		return shown, err
	}
	states := []State{n.State(ctx)}
	if states[0].HasLeader && !n.leads() {
		leader, err := n.leaderState(ctx)
		if err != nil {
			n.Log.Debug("cannot ask the leader about notifications", "err", err) // an election follows
		}
		states = append(states, leader)
	}
	for _, state := range states {
		shown.Incidents = append(shown.Incidents, state.Incidents...)
		shown.Deliveries.Webhook = worse(shown.Deliveries.Webhook, state.Deliveries.Webhook)
		shown.Deliveries.Heartbeat = worse(shown.Deliveries.Heartbeat, state.Deliveries.Heartbeat)
		if state.Stuck != "" {
			shown.Problems = append(shown.Problems, "no notifications are sent: "+state.Stuck)
		}
	}
	report := func(name string, to *satl.Receiver, d satl.Delivery) {
		if redact(to); d.Error != "" {
			shown.Problems = append(shown.Problems, fmt.Sprintf("the %s has been failing for %v: %s (try `satl notify test`)",
				name, max(time.Since(d.FailingSince), 0).Round(time.Second), d.Error))
		}
	}
	if shown.Webhook = s.Webhook; s.Webhook != nil {
		report("webhook", &s.Webhook.Receiver, shown.Deliveries.Webhook)
	}
	if shown.Heartbeat = s.Heartbeat; s.Heartbeat != nil {
		report("heartbeat", &s.Heartbeat.Receiver, shown.Deliveries.Heartbeat)
	}
	var l ledger
	n.Cluster.Store().View(func(tx store.ReadTx) { l, _, err = get[ledger](tx, ledgerID) })
	shown.Incidents = append(shown.Incidents, l.keys()...)
	return shown, err
}

// worse returns the delivery that has failed, or else the later one.
func worse(a, b satl.Delivery) satl.Delivery {
	if a.Error != "" || b.Error == "" && a.At.After(b.At) {
		return a
	}
	return b
}

// Problems returns the lines that the status has about notifications.
func (n *Notifier) Problems(ctx context.Context) []string {
	shown, err := n.Show(ctx)
	if err != nil {
		return []string{"no notifications are sent: " + err.Error() + ": set them again"}
	}
	return shown.Problems
}

func (n *Notifier) askLeader(ctx context.Context, method, path string, in, out any) error {
	id := n.Cluster.LeaderID()
	if id == "" {
		return fault.Unavailable("the cluster has no leader: try again")
	}
	leader, err := nodeapi.Find(n.Cluster, id)
	if err != nil {
		return err
	}
	return leader.Ask(ctx, method, path, nil, in, out)
}

// leaderState returns the state of the leader, which is another manager.
func (n *Notifier) leaderState(ctx context.Context) (s State, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	err = n.askLeader(ctx, http.MethodGet, StatePath, nil, &s)
	return s, err
}

// askManagers returns the states of the other managers that answer.
func (n *Notifier) askManagers(ctx context.Context) ([]State, []error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var ids []string
	for _, m := range n.Cluster.Managers() {
		if m.NodeID != n.Cluster.NodeID() {
			ids = append(ids, m.NodeID)
		}
	}
	return nodeapi.AskEach(n.Cluster, ids, func(to nodeapi.Node) (s State, err error) {
		err = to.Ask(ctx, http.MethodGet, StatePath, nil, nil, &s)
		return s, err
	})
}

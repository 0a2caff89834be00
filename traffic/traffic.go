// SPDX-License-Identifier: BSD-2-Clause

// Package traffic decides which containers get connections, through published
// ports and through names.
//
// A Table holds the backends of this node and of others, and at each change has condition.Pick decide which tasks
// of that service are its endpoints. Nothing else here decides that. DNS answers come directly
// from the Table, so that a change takes effect at once. Table.Run brings the packet filter
// up to date: at each change it computes the pools (Plan) of the services that this touches,
// and passes the whole set to the Redirector. It retries failures, audits the filter every 5 s, and writes it again once a
// minute.
//
// There is a pool for each port that any backend publishes, even if none of them
// serves. An empty pool refuses connections, so that a published port never leads to
// another program on the host.
//
// Addresses that services have claimed (network.Claim) are redirected as well: virtual.go decides
// from the claims and the backends which ones, and package network then draws their packets to
// the host. A task that is told to stop keeps serving while other nodes may not know its
// successor yet: see Table.AnnounceStop. lost.go resets the connections to a lost machine.
//
// Tasks see the addresses of their clients. A task's default route leads through the network in
// which it gets redirected connections, so its answers return through its own node. Only
// connections to tasks on other nodes, or from containers of this node, are masqueraded.
package traffic

import (
	"context"
	"net/netip"
	"time"

	"satld/internal/model/route"
	"satld/traffic/redirect"
)

// Endpoint is a container's address in one network.
type Endpoint struct {
	NetworkID string
	Addr      netip.Addr
	Addr6     netip.Addr `json:",omitzero"` // its IPv6 address, or invalid
	Aliases   []string   // names in this network besides the service's and the container's
	Nameless  bool       // no name resolves to it: it is for redirected connections only
	Priority  int        // the user's, of this network among those of the container
}

// Backend is a container as the traffic system sees it. Nodes exchange it as JSON
// (cluster/peers.Entry), so its field names are part of their protocol. Most are empty for a service.
type Backend struct {
	ContainerID   string            `json:",omitzero"` // unique
	Name          string            `json:",omitzero"` // container name: web.1.<task id>, or the name given to run
	TaskID        string            `json:",omitzero"` // empty for run
	Replica       string            `json:",omitzero"` // the host name that the tasks of a Compose replica have in turn
	ComposeName   string            `json:",omitzero"` // what Docker Compose would call a stack's task: shop-web-1
	Hostname      Hostname          `json:",omitzero"`
	ServiceID     string            `json:",omitzero"`
	ServiceName   string            `json:",omitzero"`
	Slot          uint64            `json:",omitzero"`
	NodeID        string            `json:",omitempty"` // stands in for Slot in a global service
	App           string            `json:",omitzero"`  // the application that it belongs to, see AppOf
	Endpoints     []Endpoint        `json:",omitzero"`  // the first one receives published traffic; for IPv6 see addr6
	Ports         []redirect.Port   `json:",omitzero"`
	Links         map[string]string `json:",omitempty"` // names of containers by the aliases that only this one resolves
	Search        []string          `json:"-"`          // its own search domains, if it does not have the host's
	NotReadyNames bool              `json:",omitzero"`  // service label satl.dns.not-ready=true: names list it while it starts or is unhealthy
	FailOpen      bool              `json:",omitzero"`  // service label satl.traffic.fail-open=true
	// KeepConnections is the service label satl.traffic.keep-connections=true: its address leads to it while it is withdrawn.
	KeepConnections bool `json:",omitzero"`
	// BypassesVirtualIP is set in a result of Config.Known: the service's name has the address of its one replica, once
	// that has passed its probe. A node of release 0.7.0 ignores it, and answers with the virtual IP.
	BypassesVirtualIP bool `json:",omitzero"`
	// ResolvesToReplica is like BypassesVirtualIP, but the name does not wait for the probe.
	ResolvesToReplica bool `json:",omitzero"`
	// KeepsName is likewise set there: while no task serves, the name has those that have passed their probe and still run.
	KeepsName bool `json:",omitzero"`
	// Software is how release 0.6.0 has said ResolvesToReplica, in the routes that it has saved.
	Software struct{ Redis bool } `json:",omitzero"`
	// Site is set in a service's own entry of the cluster's directory, if it has routes.
	Site *route.Site `json:",omitempty"`
	// RoutePort is the port that the routes of a task lead to, or 0 if it has none or that is not known yet.
	RoutePort uint16 `json:",omitempty"`
	// Detection is the longest time until its probes withdraw it if it hangs. Of a task on another node, it
	// is known only if its service is required by another.
	Detection time.Duration `json:",omitempty"`

	// The flags from Serving to Lost are the backend's state as earlier releases know it: see flags.go.
	// Standing and With read and write it as one value.

	// Serving is set while the container is RUNNING, should stay so and is not
	// withdrawn. It has no effect without Process.
	Serving bool `json:",omitzero"`
	// Unhealthy is set while the container is RUNNING, should stay so and is
	// withdrawn for its health alone. FailOpen falls back on such containers, and
	// not on those that are starting or draining.
	Unhealthy bool `json:",omitzero"`
	// Canary is set for a task that awaits its promotion. It also has the canaries' names.
	Canary bool `json:",omitempty"`
	// Standby is set for a canary that gets none of its service's traffic. It is never Serving or
	// Unhealthy, which is all that earlier releases look at.
	Standby bool `json:",omitempty"`
	// Fit is set while a Standby would serve if it were promoted.
	Fit bool `json:",omitempty"`
	// Process is set while the main process lives. Without it, the container is in no
	// pool and has no name.
	Process bool `json:",omitzero"`
	// Stage is set by Table.SetStage, or for a task of another node by its report.
	Stage Stage `json:"-"`
	// Listens has the ports that a stopping task listens on, from redirect.FirstClientPort on. It is set by
	// Table.SetListeners, or by a report.
	Listens []uint16 `json:"-"`
	// LastResort is set for a task that gets traffic although its node does not answer, because no other
	// task can. It does not count toward the Availability of its service.
	LastResort bool `json:"-"`
	// Failing is set while a task fails the checks for ejection, according to its node. Ejected is set by the
	// Table for those of such tasks that it gives no connections, although they are Serving.
	Failing, Ejected bool `json:"-"`
	// Lost is set for a task whose machine does not answer, while other tasks have its traffic.
	Lost bool `json:"-"`

	Remote bool `json:"-"` // on another node; set by Table.SetRemote

	detail detail
}

// Redirector applies rules to the packet filter: nft on Linux, pf on FreeBSD.
type Redirector interface {
	// Apply replaces what the filter holds of ours by rules: nft in one transaction, pf
	// with one for each anchor or pool that has changed. It touches nothing outside our
	// own table or anchors. Neither side modifies the rules: those of the next call share
	// the lists that have not changed.
	Apply(ctx context.Context, rules redirect.Rules) error
	// Audit reports whether the filter still holds what Apply wrote last.
	Audit(ctx context.Context) (same bool, err error)
	// Cut deletes the state of the connections that flows select: UDP and half-open
	// TCP, and established TCP where All is set. It may run concurrently with the
	// other methods. If it runs out of time, the error has a Timeout method that
	// returns true, and the next call continues the work.
	Cut(ctx context.Context, flows []redirect.Flow) error
	// Clear removes everything of ours from the filter, for the uninstall. A daemon that merely
	// stops leaves the filter alone, so that clients notice nothing.
	Clear(ctx context.Context) error
	// Watch calls lost whenever another program may have removed the rules, until ctx ends. lost does not
	// block. It returns at once if the filter does not report that.
	Watch(ctx context.Context, lost func()) error
}

// Forwarder serves some ports outside the packet filter. It gets its rules through the Redirector.
type Forwarder interface {
	// Resume serves these ports before the first Apply, which waits for reports of other nodes: the
	// last daemon may have left nothing that serves them. The rules have the endpoints of this node only.
	Resume(ctx context.Context, rules redirect.Rules) error
	// AwaitPorts waits until some ports are served as the last Apply requires, or ctx is done. Apply can
	// return before it has changed a long range, so that the changes of other services need not wait.
	AwaitPorts(ctx context.Context, ports []redirect.Port) error
	// Taken returns the published ports that other processes of the host have.
	Taken() []string
}

// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"bytes"
	"cmp"
	"context"
	"log/slog"
	"maps"
	"strings"
	"sync/atomic"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	"github.com/moby/swarmkit/v2/connectionbroker"

	"satld/cluster/internal/agent"
	"satld/cluster/internal/clones"
	"satld/cluster/internal/keys"
	"satld/cluster/internal/peertraffic"
	"satld/internal/model/datapath"
	"satld/internal/model/nodefault"
	"satld/internal/model/nodeid"
	"satld/internal/model/portaddr"
	"satld/internal/model/taskopts"
	"satld/internal/util/loop"
	"satld/swarmspec"
)

// agentStartWait is how long the agent waits for the manager on this node before it starts. If it
// reached no manager, it would back off.
const agentStartWait = 2 * time.Second

// taskAgent runs the agent, and applies what the leader says about this node's certificates.
type taskAgent struct {
	cfg        Config
	addr       string
	dataPath   string
	id         *keys.Identity
	broker     *connectionbroker.Broker
	leaderUp   <-chan struct{} // see readiness; nil on a worker
	loaded     <-chan struct{} // likewise
	cert       *certRenewer
	traffic    *peertraffic.Exchange
	managers   *knownManagers
	clones     *clones.Guard
	registered atomic.Bool // a manager has answered
	running    atomic.Pointer[agent.Agent]
	log        *slog.Logger
}

// run runs the agent until ctx is done. The tasks then keep running.
func (t *taskAgent) run(ctx context.Context) {
	role := api.NodeRoleWorker
	if t.leaderUp != nil {
		role = api.NodeRoleManager
		select {
		case <-ctx.Done():
		case <-t.leaderUp:
		case <-t.loaded: // another manager leads
		case <-time.After(agentStartWait):
		}
	}
	tls, cancel := t.id.Sec.Watch()
	defer cancel()
	changed := make(chan struct{}, 1)
	a := &agent.Agent{
		Executor: t.cfg.Executor, Broker: t.broker, Credentials: t.id.Sec.ClientTLSCreds, Describe: t.describe, Redescribe: changed,
		Log: t.log, Managers: t.managers.tell, UntilLost: t.traffic.UntilManagerLost, Clones: t.clones,
		Observe: func(node *api.Node, root []byte) {
			if node != nil {
				t.registered.Store(true)
				t.updateRole(node, role)
				role = node.Spec.DesiredRole
			}
			t.updateRoot(root)
		},
	}
	t.running.Store(a)
	shutdown := t.cfg.shutdown
	for ended := loop.Go(func() { a.Run(ctx) }); ; loop.Nudge(changed) {
		select {
		case <-ended:
			return
		case <-tls:
		case <-t.cfg.Redescribe:
		case <-t.traffic.Paths.Reported:
		case <-t.clones.Changed:
		case <-shutdown:
			shutdown = nil
		}
	}
}

// updateRole renews the certificate if the node's role has changed or a manager asks for a
// renewal.
func (t *taskAgent) updateRole(node *api.Node, role api.NodeRole) {
	want := node.Spec.DesiredRole
	if want != role {
		if want == api.NodeRoleWorker {
			t.cert.demote()
		} else if name, err := ca.ParseRole(want); err == nil {
			t.cert.SetExpectedRole(name)
		}
	}
	if want != role || node.Certificate.Status.State == api.IssuanceStateRotate {
		t.cert.Renew()
	}
}

// updateRoot stores the cluster's root certificate if it changed.
func (t *taskAgent) updateRoot(cert []byte) {
	if len(cert) == 0 || bytes.Equal(cert, t.id.Sec.RootCA().Certs) {
		return
	}
	root, err := ca.NewRootCA(cert, nil, nil, ca.DefaultNodeCertExpiration, nil)
	if err == nil {
		err = t.id.Sec.UpdateRootCA(&root)
	}
	if err == nil {
		err = ca.SaveRootCA(root, t.id.Paths.RootCA)
	}
	if err != nil {
		t.log.Error("cannot store new root certificate", "err", err)
	}
}

// describe returns the executor's description of this node, with its name, addresses and certificates.
func (t *taskAgent) describe(ctx context.Context) (*api.NodeDescription, error) {
	d, err := t.cfg.Executor.Describe(ctx)
	if err != nil {
		return nil, err
	}
	d = d.Copy()
	issuer := t.id.Sec.IssuerInfo()
	d.Hostname = cmp.Or(t.cfg.Hostname, d.Hostname)
	d.TLSInfo = &api.NodeTLSInfo{TrustRoot: t.id.Sec.RootCA().Certs, CertIssuerPublicKey: issuer.PublicKey, CertIssuerSubject: issuer.Subject}
	if d.Engine == nil {
		d.Engine = new(api.EngineDescription)
	}
	labels := t.cfg.Traffic.EngineLabels()
	maps.Copy(labels, d.Engine.Labels)
	labels[swarmspec.AddrLabel] = t.addr
	labels[swarmspec.FixedAddressesLabel] = "true"
	labels[swarmspec.DefaultsLabel] = "true"
	// Managers of release 0.7.0 refuse features while a node lacks these two.
	labels[swarmspec.CanariesLabel] = "true"
	labels[taskopts.Label] = "true"
	labels[portaddr.EngineLabel] = t.addresses()
	delete(labels, swarmspec.DataPathLabel)
	if t.dataPath != "" {
		labels[swarmspec.DataPathLabel] = t.dataPath
	}
	if loop.Closed(t.cfg.shutdown) {
		labels[swarmspec.ShutdownLabel] = "true"
	}
	nodefault.Certificate.Report(labels, t.cert.failures.Lasting())
	if hosts := t.clones.Clones(); len(hosts) > 0 {
		labels[nodeid.ClonesLabel] = strings.Join(hosts, ",")
	}
	if problems := t.traffic.Paths.Problems(); problems != nil {
		labels[datapath.Label], err = datapath.Encode(problems)
	}
	d.Engine.Labels = labels
	return d, err
}

// addresses returns the value of portaddr.EngineLabel. Each change of it costs a new session, so
// the addresses of satld's own networks count only while a port is published there.
func (t *taskAgent) addresses() string {
	addrs, err := t.cfg.machine().Usable(t.cfg.Traffic.PublishedOn())
	if err != nil {
		t.log.Warn("cannot report this node's addresses", "err", err)
		return portaddr.Unknown
	}
	return portaddr.Report(addrs)
}

// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/docker/go-events"
	"github.com/moby/swarmkit/v2/agent"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	"github.com/moby/swarmkit/v2/connectionbroker"

	"satld/cluster/internal/keys"
	"satld/internal/portaddr"
	"satld/swarmspec"
)

const (
	// agentStartWait is how long the agent waits for the manager on this node before it
	// starts. If it reached no manager, it would back off. It adopts running tasks when it
	// starts.
	agentStartWait   = 2 * time.Second
	agentStopTimeout = time.Second
)

// taskAgent runs SwarmKit's agent, which runs this node's tasks.
type taskAgent struct {
	executor   Executor
	redescribe <-chan struct{} // see Config
	hostname   string
	id         *keys.Identity
	broker     *connectionbroker.Broker
	tasks      *taskDB
	leaderUp   <-chan struct{} // see readiness; nil on a worker
	loaded     <-chan struct{} // likewise
	cert       *certRenewer
	registered atomic.Bool // a manager has answered
	log        *slog.Logger
}

// run runs the agent until ctx is done. The tasks then keep running.
func (t *taskAgent) run(ctx context.Context) error {
	if t.leaderUp != nil {
		select {
		case <-ctx.Done():
			return nil
		case <-t.leaderUp:
		case <-t.loaded: // another manager leads
		case <-time.After(agentStartWait):
		}
	}
	for {
		again, err := t.runOnce(ctx)
		if !again || err != nil {
			return err
		}
		t.log.Info("disk is writable again: restarting the agent", "file", t.tasks.Path())
	}
}

// runOnce runs the agent until ctx is done, or until it must start again because it could not store
// all tasks and now can. A new agent gets them from a manager.
func (t *taskAgent) runOnce(ctx context.Context) (again bool, err error) {
	tls, cancel := t.id.Sec.Watch()
	defer cancel()
	changes := make(chan *agent.NodeChanges, 1)
	root, issuer := t.id.Sec.RootCA(), t.id.Sec.IssuerInfo()
	info := &api.NodeTLSInfo{TrustRoot: root.Certs, CertIssuerPublicKey: issuer.PublicKey, CertIssuerSubject: issuer.Subject}
	// The agent describes the node again whenever it gets the TLS info, and offers no other way to ask for that.
	describe := make(chan events.Event)
	var due chan<- events.Event // describe, or nil
	a, err := agent.New(&agent.Config{
		Hostname:         t.hostname,
		ConnBroker:       t.broker,
		Executor:         t.executor,
		DB:               t.tasks.DB,
		NotifyNodeChange: changes,
		NotifyTLSChange:  describe,
		Credentials:      t.id.Sec.ClientTLSCreds,
		NodeTLSInfo:      info,
	})
	if err != nil {
		return false, err
	}
	// The agent's context outlives ctx, so that only Stop ends it.
	if err := a.Start(context.WithoutCancel(ctx)); err != nil {
		return false, err
	}
	wctx, stopWaiting := context.WithCancel(ctx)
	defer stopWaiting()
	repaired := make(chan error, 1)
	go func() { repaired <- t.tasks.awaitRepair(wctx) }()
	ended := make(chan error, 1)
	go func() { ended <- a.Err(context.Background()) }()
	role := api.NodeRoleWorker
	if t.id.Manager() {
		role = api.NodeRoleManager
	}
	for {
		select {
		case <-ctx.Done():
			sctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), agentStopTimeout)
			defer cancel()
			return false, a.Stop(sctx)
		case err := <-repaired:
			if err != nil { // ctx is done
				continue
			}
			return true, a.Stop(ctx)
		case err := <-ended:
			if errors.Is(err, syscall.ENOSPC) {
				t.log.Error("disk full: new tasks start when there is space", "file", t.tasks.Path())
				select {
				case err := <-repaired:
					return err == nil, nil
				case <-ctx.Done():
					return false, nil
				}
			}
			return false, fmt.Errorf("SwarmKit's agent stopped: %w", err)
		case event := <-tls:
			if renewed, ok := event.(*api.NodeTLSInfo); ok {
				info, due = renewed, describe
			}
		case <-t.redescribe:
			due = describe
		case due <- info:
			due = nil
		case c := <-changes:
			if c.Node != nil {
				t.registered.Store(true)
				t.updateRole(c.Node, role)
				role = c.Node.Spec.DesiredRole
			}
			t.updateRoot(c.RootCert)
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
	if cert == nil || bytes.Equal(cert, t.id.Sec.RootCA().Certs) {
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

// addressedExecutor is an executor that adds this node's addresses to its description.
type addressedExecutor struct {
	Executor
	addr     string
	dataPath string
}

// Describe implements exec.Executor.
func (l addressedExecutor) Describe(ctx context.Context) (*api.NodeDescription, error) {
	d, err := l.Executor.Describe(ctx)
	if err != nil {
		return nil, err
	}
	d = d.Copy()
	if d.Engine == nil {
		d.Engine = new(api.EngineDescription)
	}
	labels := maps.Clone(d.Engine.Labels)
	if labels == nil {
		labels = make(map[string]string)
	}
	labels[swarmspec.AddrLabel] = l.addr
	labels[swarmspec.CanariesLabel] = "true"
	labels[portaddr.EngineLabel] = "true"
	delete(labels, swarmspec.DataPathLabel)
	if l.dataPath != "" {
		labels[swarmspec.DataPathLabel] = l.dataPath
	}
	d.Engine.Labels = labels
	return d, nil
}

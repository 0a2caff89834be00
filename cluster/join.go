// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	"github.com/moby/swarmkit/v2/connectionbroker"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/remotes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/keys"
	"satld/cluster/internal/rpc"
	"satld/internal/model/reason"
	"satld/internal/util/loop"
)

// clusterTimeout bounds a join, from the first request until the new cluster accepts the node.
const clusterTimeout = 20 * time.Second

// defaultPort is where managers listen by default, as in Docker.
const defaultPort = "2377"

// SwarmKit tries five times before it reports a wrong token or address. With its
// own interval that takes 10 s.
func init() { ca.GetCertRetryInterval = 300 * time.Millisecond }

// Errors of Join and Leave. Their texts are Docker's.
var (
	ErrMember       = errdefs.ErrUnavailable.WithMessage(`This node is already part of a swarm. Use "docker swarm leave" to leave this swarm and join another one.`)
	ErrLeaveManager = errdefs.ErrUnavailable.WithMessage(`You are attempting to leave the swarm on a node that is participating as a manager. Removing this node from the swarm leaves the others with one manager less, or the last one without any state. Use "--force" to suppress this message.`)

	ErrNoMember = errdefs.ErrUnavailable.WithMessage("This node is not part of a swarm")

	errOwnCluster = errdefs.ErrInvalidArgument.WithMessage("this node cannot join itself: use the token and address of a manager of another cluster")
	errChanging   = errdefs.ErrUnavailable.WithMessage("this node is joining or leaving a cluster: try again")
)

// JoinOptions holds what a node needs to join a cluster.
type JoinOptions struct {
	Addresses
	Managers     []string // host:port of one or more managers
	Token        string
	Availability api.NodeSpec_Availability
}

// Join makes this node a member of another cluster. Its own cluster, which must have no other
// nodes and no services, is deleted. An error leaves everything as it was, and so does a crash
// before the new cluster has issued a certificate.
//
// A member that has no leader, and is given the new address of one of its managers, only follows that manager.
func (n *Node) Join(ctx context.Context, j JoinOptions) (err error) {
	if !n.changing.TryLock() {
		return errChanging
	}
	defer n.changing.Unlock()
	m := n.current.Load()
	if _, lost := n.Heard(); lost && m.cloneOf == "" && m.findManager(ctx, j.Managers) {
		return nil
	}
	if err := m.checkUnused(); err != nil {
		return err
	}
	if len(j.Managers) == 0 {
		return errdefs.ErrInvalidArgument.WithMessage("at least one remote address needs to be provided")
	}
	if _, err := ca.ParseJoinToken(j.Token); err != nil {
		return errdefs.ErrInvalidArgument.WithMessage("invalid join token")
	}
	ctx, cancel := context.WithTimeout(withLogger(ctx, n.log), clusterTimeout)
	defer cancel()
	record := clusterRecord{Chosen: true}
	var managers []api.Peer
	for _, addr := range j.Managers {
		if addr, err = withPort(addr); err != nil {
			return errdefs.ErrInvalidArgument.WithMessage(err.Error())
		}
		managers = append(managers, api.Peer{Addr: addr})
		record.Managers = append(record.Managers, managerRecord{Addr: addr})
	}
	at, err := n.resolve(ctx, j.Addresses, record.Managers)
	if err != nil {
		return err
	}
	defer at.listener.drop()
	at.fill(&record)
	unlock, err := n.requestCertificate(ctx, j, managers, at.advertise)
	if err != nil {
		return err
	}
	if err := writeRecord(dirsOf(n.cfg.StateDir).nextRecord, record); err != nil {
		return err
	}
	err = n.change(ctx, func() error {
		at.listener.use()
		n.unlock = append(n.unlock, unlock)
		return finishChange(n.cfg.StateDir)
	})
	if err != nil {
		return err
	}
	if err := n.awaitAdmission(ctx); err != nil {
		return err
	}
	// The operator may now remove this machine's earlier node, whose tasks must then find their volumes here.
	if err := n.ReportVolumes(ctx); err != nil {
		n.log.Warn("cannot report volumes after the join; retrying", "err", err)
	}
	return nil
}

// checkUnused returns an error unless this node's cluster may be deleted: an operator has not
// chosen it, it has no other node, and no objects that clients created.
func (m *membership) checkUnused() error {
	if m.record.get().Chosen || m.raft == nil || len(m.raft.Members()) > 1 || len(m.record.managers()) > 0 {
		return ErrMember
	}
	var used []string
	m.store.View(func(tx store.ReadTx) {
		nodes, _ := store.FindNodes(tx, store.All)
		services, _ := store.FindServices(tx, store.All)
		secrets, _ := store.FindSecrets(tx, store.All)
		configs, _ := store.FindConfigs(tx, store.All)
		for _, kind := range []struct {
			count int
			name  string
		}{{len(nodes) - 1, "other node"}, {len(services), "service"}, {len(secrets), "secret"}, {len(configs), "config"}} {
			if kind.count > 0 {
				used = append(used, fmt.Sprintf("%d %s(s)", kind.count, kind.name))
			}
		}
	})
	if len(used) > 0 {
		return inUseError(used)
	}
	return nil
}

// inUseError is ErrMember for a node in its own cluster, with the objects that a join would
// delete.
type inUseError []string

func (objects inUseError) Error() string {
	return fmt.Sprintf("This node is already part of a swarm, its own, which has %s. Remove them, or use \"docker swarm leave --force\" to drop everything.",
		strings.Join(objects, ", "))
}

func (inUseError) Unwrap() error { return ErrMember }

// requestCertificate gets this node's certificate for the other cluster and stores it in the
// directory for the next cluster. It also returns the cluster's unlock key, which protects the file.
func (n *Node) requestCertificate(ctx context.Context, j JoinOptions, managers []api.Peer, advertise string) (unlock []byte, err error) {
	d := dirsOf(n.cfg.StateDir)
	if err := errors.Join(os.RemoveAll(d.nextCertificates), os.Remove(d.nextRecord)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(d.nextCertificates))
		}
	}()
	paths := ca.NewConfigPaths(d.nextCertificates)
	broker := connectionbroker.New(remotes.NewRemotes(managers...))
	root, err := ca.DownloadRootCA(ctx, paths.RootCA, j.Token, broker)
	if err != nil {
		return nil, joinError(ctx, "cannot reach the cluster", err)
	}
	if bytes.Equal(root.Certs, n.current.Load().id.Sec.RootCA().Certs) {
		return nil, errOwnCluster
	}
	file := keys.NewFile(paths.Node, nil)
	sec, cancel, err := root.CreateSecurityConfig(ctx, file.KeyReadWriter,
		ca.CertificateRequestConfig{Token: j.Token, Availability: j.Availability, ConnBroker: broker})
	if err != nil {
		return nil, joinError(ctx, "cannot get a certificate from the cluster", err)
	}
	defer func() { _ = cancel() }()
	if err := checkManagers(ctx, sec, managers); err != nil {
		return nil, err
	}
	return file.UnlockKey(), requestAddrCheck(ctx, sec, managers, advertise)
}

// requestAddrCheck returns an error unless the cluster reaches this node. Otherwise its tasks would get no
// traffic from other nodes, and a manager would count for the majority but never answer.
func requestAddrCheck(ctx context.Context, sec *ca.SecurityConfig, managers []api.Peer, advertise string) (err error) {
	c := rpc.NewConns(sec)
	defer c.Close()
	for range loop.Attempts(ctx, joinRetry, joinRetry) {
		for _, p := range managers {
			err = c.CallManager(ctx, p.Addr, rpc.CallCheckJoiner, addrCheck{advertise}, nil)
			if status.Code(err) != codes.Unavailable {
				return err
			}
		}
	}
	return cmp.Or(err, ctx.Err())
}

// joinError explains an error of SwarmKit during a join.
func joinError(ctx context.Context, what string, err error) error {
	if ctx.Err() != nil {
		return errdefs.ErrUnavailable.WithMessage(fmt.Sprintf("%s: no answer in time: %v", what, err))
	}
	if reason.FingerprintMismatch.Caused(err) {
		return errdefs.ErrFailedPrecondition.WithMessage(fmt.Sprintf("%s: the token belongs to another cluster, or is older than the last rotation of the root certificate: %v", what, err))
	}
	if s, ok := status.FromError(errors.Unwrap(err)); ok && s.Code() != codes.Unknown && s.Code() != codes.OK {
		return status.Errorf(s.Code(), "%s: %s", what, s.Message())
	}
	return errdefs.ErrFailedPrecondition.WithMessage(fmt.Sprintf("%s: %v", what, err))
}

// awaitAdmission waits until the new cluster has accepted this node.
func (n *Node) awaitAdmission(ctx context.Context) error {
	if !loop.Until(ctx, readyPoll, func() bool { return n.current.Load().admitted() }) {
		return errdefs.ErrUnavailable.WithMessage("Timeout was reached before node joined. The attempt to join the swarm will continue in the background. Use the \"docker info\" command to see the current swarm status of your node.")
	}
	return nil
}

// withPort returns a manager's address, with the default port if it has none.
func withPort(addr string) (string, error) {
	if _, _, err := net.SplitHostPort(addr); err == nil {
		return addr, nil
	}
	if addr == "" || strings.ContainsAny(addr, " /") {
		return "", fmt.Errorf("invalid manager address %q: want host:port", addr)
	}
	return net.JoinHostPort(strings.Trim(addr, "[]"), defaultPort), nil
}

// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	swarmid "github.com/moby/swarmkit/v2/identity"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/allocator"
	"satld/cluster/internal/dispatch"
	"satld/cluster/internal/keys"
	"satld/internal/store/storepeek"
	"satld/raft"
	"satld/swarmspec"
)

// taskHistoryLimit is how many tasks of a slot are kept, including the running
// one. It is Docker's default.
const taskHistoryLimit = 5

// ingressName is the overlay network of all tasks with published ports. The redirects of all
// nodes reach them through it. SwarmKit refuses services with published ports if a user has
// removed it.
const ingressName = "ingress"

// seed creates the objects that every cluster has, unless they exist: the cluster
// itself with its keys and join tokens, and this node. A new cluster also gets its ingress
// network.
func (l *leadership) seed() error {
	id := l.id
	err := l.store.Update(func(tx store.Tx) error {
		if store.GetCluster(tx, id.ClusterID()) == nil {
			if err := l.checkStore(tx); err != nil {
				return err
			}
			if err := store.CreateCluster(tx, newCluster(id, l.wanted, l.pool, l.certValidity)); err != nil {
				return fmt.Errorf("create cluster %s: %w", id.ClusterID(), err)
			}
			if err := l.wanted.createNetworks(tx); err != nil {
				return err
			}
			if err := store.CreateNetwork(tx, newIngress()); err != nil {
				return fmt.Errorf("create network %s: %w", ingressName, err)
			}
		}
		if store.GetNode(tx, id.NodeID()) == nil {
			if err := store.CreateNode(tx, newManagerNode(id.NodeID(), l.wanted.VXLANPort)); err != nil {
				return fmt.Errorf("create node %s: %w", id.NodeID(), err)
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("initialize the cluster's store: %w", err)
	}
	var cluster *api.Cluster
	l.store.View(func(tx store.ReadTx) { cluster = store.GetCluster(tx, id.ClusterID()) })
	if cluster == nil || len(cluster.RootCA.CAKey) == 0 {
		return errors.New("the cluster's store lacks its root key: certificates cannot be renewed")
	}
	return id.ForgetRootKey()
}

// checkStore returns an error if the store belongs to another cluster than this node's
// certificate. That happens when they were restored from different copies.
func (l *leadership) checkStore(tx store.ReadTx) error {
	clusters, err := store.FindClusters(tx, store.All)
	if err != nil || len(clusters) == 0 {
		return err
	}
	return fmt.Errorf("the store in %s belongs to cluster %s, but the certificates in %s to cluster %s: restore both directories from the same copy",
		filepath.Join(l.stateDir, "raft"), clusters[0].ID, filepath.Join(l.stateDir, "certificates"), l.id.ClusterID())
}

func newCluster(id *keys.Identity, seed clusterSeed, pool netip.Prefix, certValidity time.Duration) *api.Cluster {
	certificates := ca.DefaultCAConfig()
	if certValidity != 0 {
		certificates.NodeCertExpiry = gogotypes.DurationProto(certValidity)
	}
	root := id.Sec.RootCA()
	pools := []string{pool.String()}
	if len(seed.Pools) > 0 {
		pools = nil
		for _, p := range seed.Pools {
			pools = append(pools, p.String())
		}
	}
	return &api.Cluster{
		ID: id.ClusterID(),
		Spec: api.ClusterSpec{
			Annotations:   api.Annotations{Name: store.DefaultClusterName},
			Orchestration: api.OrchestrationConfig{TaskHistoryRetentionLimit: taskHistoryLimit},
			Dispatcher:    api.DispatcherConfig{HeartbeatPeriod: gogotypes.DurationProto(dispatch.DefaultHeartbeat)},
			// Only `docker info` uses the ticks: hashicorp/raft has its own. See tuneRaft.
			Raft: api.RaftConfig{
				KeepOldSnapshots: 1, SnapshotInterval: raft.DefaultSnapshotThreshold, LogEntriesForSlowFollowers: raft.DefaultTrailingLogs,
				HeartbeatTick: 1, ElectionTick: 10,
			},
			CAConfig: certificates,
		},
		RootCA: api.RootCA{
			CAKey:      id.RootKey(),
			CACert:     root.Certs,
			CACertHash: root.Digest.String(),
			JoinTokens: api.JoinTokens{
				Worker:  ca.GenerateJoinToken(root, false),
				Manager: ca.GenerateJoinToken(root, false),
			},
		},
		DefaultAddressPool: pools,
		SubnetSize:         cmp.Or(seed.SubnetSize, allocator.OverlayBits),
		VXLANUDPPort:       cmp.Or(seed.VXLANPort, defaultVXLANPort),
	}
}

func newIngress() *api.Network {
	return &api.Network{
		ID: swarmid.NewID(),
		Spec: api.NetworkSpec{
			Annotations:  api.Annotations{Name: ingressName},
			DriverConfig: &api.Driver{},
			Ingress:      true,
		},
	}
}

func newManagerNode(id string, vxlanPort uint32) *api.Node {
	return &api.Node{
		ID:   id,
		Role: api.NodeRoleManager,
		Certificate: api.Certificate{
			CN:     id,
			Role:   api.NodeRoleManager,
			Status: api.IssuanceStatus{State: api.IssuanceStateIssued},
		},
		Spec: api.NodeSpec{
			DesiredRole:  api.NodeRoleManager,
			Membership:   api.NodeMembershipAccepted,
			Availability: api.NodeAvailabilityActive,
		},
		VXLANUDPPort: cmp.Or(vxlanPort, defaultVXLANPort),
	}
}

// defaultVXLANPort is the UDP port of overlay networks, as in Docker.
const defaultVXLANPort = 4789

// clusterSeed has the settings that a cluster gets when it is created, and keeps. Zero values
// select the defaults.
type clusterSeed struct {
	Pools      []netip.Prefix `json:"pools,omitempty"`      // for the subnets of overlay networks
	SubnetSize uint32         `json:"subnetSize,omitempty"` // prefix length of such a subnet
	VXLANPort  uint32         `json:"vxlanPort,omitempty"`  // UDP port of overlay networks
	// Networks are the networks of this node alone (driver bridge), which it keeps when it
	// leaves a cluster. Each is an encoded api.Network.
	Networks [][]byte `json:"networks,omitempty"`
}

func (s clusterSeed) createNetworks(tx store.Tx) error {
	for _, encoded := range s.Networks {
		n := new(api.Network)
		if err := n.Unmarshal(encoded); err != nil {
			return fmt.Errorf("decode a network of this node: %w", err)
		}
		if err := store.CreateNetwork(tx, n); err != nil && !errors.Is(err, store.ErrExist) && !errors.Is(err, store.ErrNameConflict) {
			return fmt.Errorf("create network %s: %w", n.Spec.Annotations.Name, err)
		}
	}
	return nil
}

// localNetworks returns the networks in a store that exist on this node alone, encoded.
func localNetworks(s *store.MemoryStore) (encoded [][]byte, err error) {
	s.View(func(tx store.ReadTx) {
		for n := range storepeek.EachNetwork(tx) {
			if swarmspec.ClusterAssigns(n) {
				continue
			}
			var b []byte
			if b, err = n.Marshal(); err != nil {
				return
			}
			encoded = append(encoded, b)
		}
	})
	return encoded, err
}

// SPDX-License-Identifier: BSD-2-Clause

// Package objects reads the objects in the cluster's store as clients know them: it finds them by
// name, gives them versions that change only with their specs, and updates them through SwarmKit's
// control API.
package objects

import (
	"context"
	"encoding/json"
	"errors"
	"hash/fnv"
	"math"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/daemon/cluster/convert"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc"

	"satld/internal/model/reason"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
)

// Store gives access to the replicated store, for reading and watching.
type Store interface {
	Store() *store.MemoryStore
}

// Control gives access to SwarmKit's control API, which runs on the
// leader. Its errors are gRPC statuses.
type Control interface {
	NodeID() string
	Control() api.ControlClient
}

// Reader finds objects by name, through SwarmKit's control API, and reads them
// from the store.
type Reader interface {
	Control
	Store
}

// all returns the objects that a selector matches.
func all[T any](c Store, find func(store.ReadTx, store.By) ([]T, error), by store.By) (list []T) {
	c.Store().View(func(tx store.ReadTx) { list, _ = find(tx, by) }) // fails only for invalid selectors
	return list
}

// one returns an object, or nil.
func one[T any](c Store, get func(store.ReadTx, string) *T, id string) (found *T) {
	c.Store().View(func(tx store.ReadTx) { found = get(tx, id) })
	return found
}

// peek returns a list of package storepeek.
func peek[T any](c Store, read func(store.ReadTx) []T) (list []T) {
	c.Store().View(func(tx store.ReadTx) { list = read(tx) })
	return list
}

// Services returns all services. Like all tasks and nodes, they must not be modified; see storepeek.
func Services(c Store) []*api.Service { return peek(c, storepeek.Services) }

// ServicesNamed returns the service of a name, if there is one.
func ServicesNamed(c Store, name string) []*api.Service {
	return all(c, store.FindServices, store.ByName(name))
}

// Tasks returns all tasks.
func Tasks(c Store) []*api.Task { return peek(c, storepeek.Tasks) }

// TasksOf returns the tasks of a service.
func TasksOf(c Store, serviceID string) []*api.Task {
	return all(c, store.FindTasks, store.ByServiceID(serviceID))
}

// Nodes returns all nodes.
func Nodes(c Store) []*api.Node { return peek(c, storepeek.Nodes) }

// Networks returns all networks.
func Networks(c Store) []*api.Network { return all(c, store.FindNetworks, store.All) }

// Service returns a service, or nil.
func Service(c Store, id string) *api.Service { return one(c, store.GetService, id) }

// Task returns a task, or nil.
func Task(c Store, id string) *api.Task { return one(c, store.GetTask, id) }

// Node returns a node, or nil.
func Node(c Store, id string) *api.Node { return one(c, store.GetNode, id) }

// Network returns a network, or nil.
func Network(c Store, id string) *api.Network { return one(c, store.GetNetwork, id) }

// AnySize removes gRPC's limit for lists: whatever the store has accepted can be listed.
var AnySize = grpc.MaxCallRecvMsgSize(math.MaxInt32)

// LabelFilters converts "key=value" and "key" to the control API's map, where
// an empty value matches any.
func LabelFilters(values []string) map[string]string {
	labels := make(map[string]string, len(values))
	for _, v := range values {
		key, value, _ := strings.Cut(v, "=")
		labels[key] = value
	}
	return labels
}

// Find finds an object by ID, then by name, then by unique prefix of its ID.
func Find[T any](what, input string, get func() (*T, error), search func(names, idPrefixes []string) ([]*T, error)) (*T, error) {
	if input == "" {
		return nil, fault.Invalid("no %s specified", what)
	}
	if found, err := get(); err == nil && found != nil {
		return found, nil
	}
	list, err := search([]string{input}, nil)
	if err == nil && len(list) == 0 {
		list, err = search(nil, []string{input})
	}
	switch {
	case err != nil:
		return nil, err
	case len(list) == 0:
		return nil, fault.NotFound("%s %s not found", what, input)
	case len(list) > 1:
		return nil, fault.Invalid("%s %s is ambiguous (%d matches found)", what, input, len(list))
	}
	return list[0], nil
}

// FindService finds a service by ID, name, or unique prefix of its ID.
func FindService(ctx context.Context, c Control, input string) (*api.Service, error) {
	return Find("service", input, func() (*api.Service, error) {
		resp, err := c.Control().GetService(ctx, &api.GetServiceRequest{ServiceID: input})
		if err != nil {
			return nil, err
		}
		return resp.Service, nil
	}, func(names, idPrefixes []string) ([]*api.Service, error) {
		resp, err := c.Control().ListServices(ctx, &api.ListServicesRequest{Filters: &api.ListServicesRequest_Filters{Names: names, IDPrefixes: idPrefixes}}, AnySize)
		if err != nil {
			return nil, err
		}
		return resp.Services, nil
	})
}

// FindTask finds a task by ID, name (web.1.<id>), or unique prefix of its ID.
func FindTask(ctx context.Context, c Control, input string) (*api.Task, error) {
	return Find("task", input, func() (*api.Task, error) {
		resp, err := c.Control().GetTask(ctx, &api.GetTaskRequest{TaskID: input})
		if err != nil {
			return nil, err
		}
		return resp.Task, nil
	}, func(names, idPrefixes []string) ([]*api.Task, error) {
		resp, err := c.Control().ListTasks(ctx, &api.ListTasksRequest{Filters: &api.ListTasksRequest_Filters{Names: names, IDPrefixes: idPrefixes}}, AnySize)
		if err != nil {
			return nil, err
		}
		return resp.Tasks, nil
	})
}

// FindNode finds a node by ID, hostname, or unique prefix of its ID. "self" names
// this node.
func FindNode(ctx context.Context, c Control, input string) (*api.Node, error) {
	if input == "self" {
		input = c.NodeID()
	}
	return Find("node", input, func() (*api.Node, error) {
		resp, err := c.Control().GetNode(ctx, &api.GetNodeRequest{NodeID: input})
		if err != nil {
			return nil, err
		}
		return resp.Node, nil
	}, func(names, idPrefixes []string) ([]*api.Node, error) {
		resp, err := c.Control().ListNodes(ctx, &api.ListNodesRequest{Filters: &api.ListNodesRequest_Filters{Names: names, IDPrefixes: idPrefixes}}, AnySize)
		if err != nil {
			return nil, err
		}
		return resp.Nodes, nil
	})
}

// ClusterObject returns the store's cluster object without its secrets.
func ClusterObject(ctx context.Context, c Control) (*api.Cluster, error) {
	resp, err := c.Control().ListClusters(ctx, &api.ListClustersRequest{}, AnySize)
	if err != nil {
		return nil, err
	}
	if len(resp.Clusters) == 0 {
		return nil, fault.Unavailable("This node is not part of a swarm")
	}
	return resp.Clusters[0], nil
}

// Swarm renders the cluster. Its version changes only with its spec.
func Swarm(c *api.Cluster) swarm.Swarm {
	out := convert.SwarmFromGRPC(*c)
	out.Version.Index = SpecIndex(out.Spec)
	return out
}

// maxUpdateTries limits the retries of an update that conflicts with changes of
// status. Clients do not see those in the version.
const maxUpdateTries = 20

// Retry retries attempt while it conflicts with other writes. attempt must read the
// object, compare its version with the one that the client saw, and write. A concurrent
// change of the status then causes a retry, and a change of the spec an error.
func Retry(ctx context.Context, attempt func() error) error {
	var err error
	for range maxUpdateTries {
		err = attempt()
		if errors.Is(err, ErrStale) || !reason.SequenceConflict.Caused(err) {
			return err
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return err
}

// UpdateNode lets change edit the spec of a copy of a node, and stores it if change asks for that.
func UpdateNode(ctx context.Context, c Control, id string, change func(*api.Node) (write bool, err error)) error {
	return Retry(ctx, func() error {
		got, err := c.Control().GetNode(ctx, &api.GetNodeRequest{NodeID: id})
		if err != nil {
			return err
		}
		n := got.Node.Copy()
		if write, err := change(n); err != nil || !write {
			return err
		}
		_, err = c.Control().UpdateNode(ctx, &api.UpdateNodeRequest{NodeID: id, Spec: &n.Spec, NodeVersion: &n.Meta.Version})
		return err
	})
}

// ErrStale is the error for an update of an outdated version. Docker's clients know its text.
var ErrStale = errors.New(reason.SequenceConflict.String())

// SpecIndex returns a version for objects whose spec has none in the store: a hash,
// which changes only with the spec. It has 53 bits, which every JSON parser can
// represent.
func SpecIndex(spec any) uint64 {
	h := fnv.New64a()
	_ = json.NewEncoder(h).Encode(spec) // specs of the API always encode
	return h.Sum64() >> 11
}

// HostName returns the name of a node.
func HostName(n *api.Node) string {
	if n.Spec.Annotations.Name == "" && n.Description != nil {
		return n.Description.Hostname
	}
	return n.Spec.Annotations.Name
}

// InNetwork reports whether the spec of a service has a network.
func InNetwork(s *api.Service, networkID string) bool {
	return slices.ContainsFunc(s.Spec.Task.Networks, func(n *api.NetworkAttachmentConfig) bool { return n.Target == networkID })
}

// Lower returns a state or another constant of SwarmKit as Docker writes it.
func Lower(v interface{ String() string }) string { return strings.ToLower(v.String()) }

// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"context"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// leaderTimeout bounds a read that is forwarded to the leader.
const leaderTimeout = 5 * time.Second

// localReads answers reads from this manager's own store, whether it leads or not, so that
// they work without a majority. It forwards writes to the leader, and also reads while this
// manager's store is behind.
type localReads struct {
	api.ControlServer
	local  api.ControlServer
	leads  func() bool // whether this manager leads
	behind func() bool // see rpc.Quorum.Behind
}

// read answers one read. If this manager's store is behind, it asks the leader, so that
// clients see their own writes. If the leader does not answer in time, it uses the local
// store.
func read[Q, A any](ctx context.Context, r *localReads, in Q, leader, local func(context.Context, Q) (A, error)) (A, error) {
	if r.behind() {
		bounded, cancel := context.WithTimeout(ctx, leaderTimeout)
		defer cancel()
		if out, err := leader(bounded, in); err == nil || status.Code(err) == codes.NotFound {
			return out, err
		}
	}
	return local(ctx, in)
}

func (r *localReads) GetNode(ctx context.Context, in *api.GetNodeRequest) (*api.GetNodeResponse, error) {
	return read(ctx, r, in, r.ControlServer.GetNode, func(ctx context.Context, in *api.GetNodeRequest) (*api.GetNodeResponse, error) {
		out, err := r.local.GetNode(ctx, in)
		if err == nil {
			r.markUnreachable(out.Node)
		}
		return out, err
	})
}

func (r *localReads) ListNodes(ctx context.Context, in *api.ListNodesRequest) (*api.ListNodesResponse, error) {
	return read(ctx, r, in, r.ControlServer.ListNodes, func(ctx context.Context, in *api.ListNodesRequest) (*api.ListNodesResponse, error) {
		out, err := r.local.ListNodes(ctx, in)
		if err == nil {
			for _, n := range out.Nodes {
				r.markUnreachable(n)
			}
		}
		return out, err
	})
}

// markUnreachable marks a manager that is Down as unreachable. Only the leader knows which
// managers answer raft's heartbeats; the others use the node's state in the store.
func (r *localReads) markUnreachable(n *api.Node) {
	if n.ManagerStatus != nil && n.Status.State == api.NodeStatus_DOWN && !n.ManagerStatus.Leader && !r.leads() {
		n.ManagerStatus.Reachability = api.RaftMemberStatus_UNREACHABLE
	}
}

func (r *localReads) GetTask(ctx context.Context, in *api.GetTaskRequest) (*api.GetTaskResponse, error) {
	return read(ctx, r, in, r.ControlServer.GetTask, r.local.GetTask)
}

func (r *localReads) ListTasks(ctx context.Context, in *api.ListTasksRequest) (*api.ListTasksResponse, error) {
	return read(ctx, r, in, r.ControlServer.ListTasks, r.local.ListTasks)
}

func (r *localReads) GetService(ctx context.Context, in *api.GetServiceRequest) (*api.GetServiceResponse, error) {
	return read(ctx, r, in, r.ControlServer.GetService, r.local.GetService)
}

func (r *localReads) ListServices(ctx context.Context, in *api.ListServicesRequest) (*api.ListServicesResponse, error) {
	return read(ctx, r, in, r.ControlServer.ListServices, r.local.ListServices)
}

func (r *localReads) ListServiceStatuses(ctx context.Context, in *api.ListServiceStatusesRequest) (*api.ListServiceStatusesResponse, error) {
	out, err := read(ctx, r, in, r.ControlServer.ListServiceStatuses, r.local.ListServiceStatuses)
	if err != nil {
		return nil, err
	}
	return out, r.subtractLostTasks(ctx, out.Statuses)
}

// subtractLostTasks removes the tasks of nodes that are Down from the counts of running tasks,
// because it is unknown whether they still run. The leader's own node is never considered
// Down; see orchestrator.New.
func (r *localReads) subtractLostTasks(ctx context.Context, statuses []*api.ListServiceStatusesResponse_ServiceStatus) error {
	nodes, err := r.ListNodes(ctx, &api.ListNodesRequest{})
	if err != nil {
		return err
	}
	var down []string
	for _, n := range nodes.Nodes {
		if leads := n.ManagerStatus != nil && n.ManagerStatus.Leader; n.Status.State == api.NodeStatus_DOWN && !leads {
			down = append(down, n.ID)
		}
	}
	if len(down) == 0 {
		return nil
	}
	tasks, err := r.ListTasks(ctx, &api.ListTasksRequest{Filters: &api.ListTasksRequest_Filters{NodeIDs: down}})
	if err != nil {
		return err
	}
	lost := map[string]uint64{}
	for _, t := range tasks.Tasks {
		// Tasks of jobs are left alone: only the last execution counts there.
		if t.Status.State == api.TaskStateRunning && t.JobIteration == nil {
			lost[t.ServiceID]++
		}
	}
	for _, s := range statuses {
		s.RunningTasks -= min(s.RunningTasks, lost[s.ServiceID])
	}
	return nil
}

func (r *localReads) GetNetwork(ctx context.Context, in *api.GetNetworkRequest) (*api.GetNetworkResponse, error) {
	return read(ctx, r, in, r.ControlServer.GetNetwork, r.local.GetNetwork)
}

func (r *localReads) ListNetworks(ctx context.Context, in *api.ListNetworksRequest) (*api.ListNetworksResponse, error) {
	return read(ctx, r, in, r.ControlServer.ListNetworks, r.local.ListNetworks)
}

func (r *localReads) GetCluster(ctx context.Context, in *api.GetClusterRequest) (*api.GetClusterResponse, error) {
	return read(ctx, r, in, r.ControlServer.GetCluster, r.local.GetCluster)
}

func (r *localReads) ListClusters(ctx context.Context, in *api.ListClustersRequest) (*api.ListClustersResponse, error) {
	return read(ctx, r, in, r.ControlServer.ListClusters, r.local.ListClusters)
}

func (r *localReads) GetSecret(ctx context.Context, in *api.GetSecretRequest) (*api.GetSecretResponse, error) {
	return read(ctx, r, in, r.ControlServer.GetSecret, r.local.GetSecret)
}

func (r *localReads) ListSecrets(ctx context.Context, in *api.ListSecretsRequest) (*api.ListSecretsResponse, error) {
	return read(ctx, r, in, r.ControlServer.ListSecrets, r.local.ListSecrets)
}

func (r *localReads) GetConfig(ctx context.Context, in *api.GetConfigRequest) (*api.GetConfigResponse, error) {
	return read(ctx, r, in, r.ControlServer.GetConfig, r.local.GetConfig)
}

func (r *localReads) ListConfigs(ctx context.Context, in *api.ListConfigsRequest) (*api.ListConfigsResponse, error) {
	return read(ctx, r, in, r.ControlServer.ListConfigs, r.local.ListConfigs)
}

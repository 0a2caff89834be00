// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"math"
	"strings"

	"github.com/moby/swarmkit/v2/api"
	"google.golang.org/grpc"
)

// anySize removes gRPC's limit for lists: whatever the store has accepted can be listed.
var anySize = grpc.MaxCallRecvMsgSize(math.MaxInt32)

// convertLabelFilters converts "key=value" and "key" to the control API's map, where
// an empty value matches any.
func convertLabelFilters(values []string) map[string]string {
	labels := make(map[string]string, len(values))
	for _, v := range values {
		key, value, _ := strings.Cut(v, "=")
		labels[key] = value
	}
	return labels
}

// findUnique finds an object by ID, then by name, then by unique prefix of its ID.
func findUnique[T any](what, input string, get func(id string) (*T, error), byName, byPrefix func(string) ([]*T, error)) (*T, error) {
	if input == "" {
		return nil, errInvalid("no %s specified", what)
	}
	if found, err := get(input); err == nil && found != nil {
		return found, nil
	}
	list, err := byName(input)
	if err == nil && len(list) == 0 {
		list, err = byPrefix(input)
	}
	switch {
	case err != nil:
		return nil, err
	case len(list) == 0:
		return nil, errNotFound("%s %s not found", what, input)
	case len(list) > 1:
		return nil, errInvalid("%s %s is ambiguous (%d matches found)", what, input, len(list))
	}
	return list[0], nil
}

// findService finds a service by ID, name, or unique prefix of its ID.
func findService(ctx context.Context, control api.ControlClient, input string) (*api.Service, error) {
	list := func(f *api.ListServicesRequest_Filters) ([]*api.Service, error) {
		resp, err := control.ListServices(ctx, &api.ListServicesRequest{Filters: f}, anySize)
		if err != nil {
			return nil, err
		}
		return resp.Services, nil
	}
	return findUnique("service", input,
		func(id string) (*api.Service, error) {
			resp, err := control.GetService(ctx, &api.GetServiceRequest{ServiceID: id})
			if err != nil {
				return nil, err
			}
			return resp.Service, nil
		},
		func(name string) ([]*api.Service, error) {
			return list(&api.ListServicesRequest_Filters{Names: []string{name}})
		},
		func(prefix string) ([]*api.Service, error) {
			return list(&api.ListServicesRequest_Filters{IDPrefixes: []string{prefix}})
		})
}

// findTask finds a task by ID, name (web.1.<id>), or unique prefix of its ID.
func findTask(ctx context.Context, control api.ControlClient, input string) (*api.Task, error) {
	list := func(f *api.ListTasksRequest_Filters) ([]*api.Task, error) {
		resp, err := control.ListTasks(ctx, &api.ListTasksRequest{Filters: f}, anySize)
		if err != nil {
			return nil, err
		}
		return resp.Tasks, nil
	}
	return findUnique("task", input,
		func(id string) (*api.Task, error) {
			resp, err := control.GetTask(ctx, &api.GetTaskRequest{TaskID: id})
			if err != nil {
				return nil, err
			}
			return resp.Task, nil
		},
		func(name string) ([]*api.Task, error) {
			return list(&api.ListTasksRequest_Filters{Names: []string{name}})
		},
		func(prefix string) ([]*api.Task, error) {
			return list(&api.ListTasksRequest_Filters{IDPrefixes: []string{prefix}})
		})
}

// findNode finds a node by ID, hostname, or unique prefix of its ID. "self" names
// this node, whose ID is self.
func findNode(ctx context.Context, control api.ControlClient, self, input string) (*api.Node, error) {
	if input == "self" {
		input = self
	}
	list := func(f *api.ListNodesRequest_Filters) ([]*api.Node, error) {
		resp, err := control.ListNodes(ctx, &api.ListNodesRequest{Filters: f}, anySize)
		if err != nil {
			return nil, err
		}
		return resp.Nodes, nil
	}
	return findUnique("node", input,
		func(id string) (*api.Node, error) {
			resp, err := control.GetNode(ctx, &api.GetNodeRequest{NodeID: id})
			if err != nil {
				return nil, err
			}
			return resp.Node, nil
		},
		func(name string) ([]*api.Node, error) {
			return list(&api.ListNodesRequest_Filters{Names: []string{name}})
		},
		func(prefix string) ([]*api.Node, error) {
			return list(&api.ListNodesRequest_Filters{IDPrefixes: []string{prefix}})
		})
}

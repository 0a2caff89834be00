// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"

	"satld/bench/internal/profile"
)

// satld is a manager that is driven through the Docker API.
type satld struct {
	api      *client.Client
	pid      process
	join     invitation
	profiles profile.Daemon
	publish  bool // each service publishes a port
}

// openSatld connects to a daemon and drains its node.
func openSatld(ctx context.Context, socket string, pid int, profiles profile.Daemon) (*satld, error) {
	api, err := client.NewClientWithOpts(client.WithHost("unix://"+socket), client.WithAPIVersionNegotiation())
	if err != nil {
		return nil, err
	}
	cluster, err := api.SwarmInspect(ctx)
	if err != nil {
		return nil, err
	}
	nodes, err := api.NodeList(ctx, swarm.NodeListOptions{})
	if err != nil {
		return nil, err
	}
	if len(nodes) != 1 || nodes[0].ManagerStatus == nil {
		return nil, errors.New("satld is not a cluster of its own")
	}
	node := nodes[0]
	node.Spec.Availability = swarm.NodeAvailabilityDrain
	if err := api.NodeUpdate(ctx, node.ID, node.Version, node.Spec); err != nil {
		return nil, fmt.Errorf("drain the manager: %w", err)
	}
	return &satld{api: api, pid: process(pid), join: invitation{node.ManagerStatus.Addr, cluster.JoinTokens.Worker}, profiles: profiles}, nil
}

func (s *satld) invitation() invitation { return s.join }

func (s *satld) process() process { return s.pid }

func (s *satld) record(ctx context.Context, name string) func() {
	stopManager, stopWorkers := s.profiles.Record(ctx, name), s.profiles.RecordSelf(name+"-workers")
	return func() {
		stopWorkers()
		stopManager()
	}
}

func (s *satld) create(ctx context.Context, i, replicas int) error {
	spec := swarm.ServiceSpec{
		Annotations:  swarm.Annotations{Name: serviceName(i)},
		TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: image}},
		Mode:         swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: new(uint64(replicas))}},
	}
	if s.publish {
		spec.EndpointSpec = &swarm.EndpointSpec{Ports: []swarm.PortConfig{{Protocol: swarm.PortConfigProtocolTCP, TargetPort: 80}}}
	}
	_, err := s.api.ServiceCreate(ctx, spec, swarm.ServiceCreateOptions{})
	return err
}

// running makes the request of `service ls`.
func (s *satld) running(ctx context.Context) (n int, err error) {
	services, err := s.api.ServiceList(ctx, swarm.ServiceListOptions{Status: true})
	for _, service := range services {
		n += int(service.ServiceStatus.RunningTasks)
	}
	return n, err
}

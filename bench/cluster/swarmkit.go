// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	agentexec "github.com/moby/swarmkit/v2/agent/exec"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/node"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"satld/internal/util/loop"
)

// managerCommand makes this program SwarmKit's manager.
const managerCommand = "swarmkit"

func controlSocket(dir string) string { return filepath.Join(dir, "control.sock") }

// runSwarmKit runs a drained manager with SwarmKit's defaults until ctx is done.
func runSwarmKit(ctx context.Context, dir string) error {
	l, err := net.Listen("tcp", "127.0.0.1:0") // SwarmKit would advertise the port 0
	if err != nil {
		return err
	}
	l.Close()
	n, err := node.New(&node.Config{
		StateDir: dir, ListenControlAPI: controlSocket(dir), ListenRemoteAPI: l.Addr().String(), AdvertiseRemoteAPI: l.Addr().String(),
		Executor: noExecutor{}, Availability: api.NodeAvailabilityDrain,
	})
	if err != nil {
		return err
	}
	if err := n.Start(ctx); err != nil {
		return err
	}
	return n.Err(ctx)
}

// noExecutor is the executor of a node that gets no tasks.
type noExecutor struct{}

func (noExecutor) Describe(context.Context) (*api.NodeDescription, error) {
	return describe("manager"), nil
}

func (noExecutor) Configure(context.Context, *api.Node) error { return nil }

func (noExecutor) SetNetworkBootstrapKeys([]*api.EncryptionKey) error { return nil }

func (noExecutor) Controller(*api.Task) (agentexec.Controller, error) {
	return nil, errors.New("the manager runs no tasks")
}

// swarmKit is a bare SwarmKit manager in a process of its own, driven through its control API.
type swarmKit struct {
	cmd     *exec.Cmd
	conn    *grpc.ClientConn
	control api.ControlClient
	join    invitation
}

// startSwarmKit starts a manager and waits until workers can join it. The caller must close it.
func startSwarmKit(ctx context.Context, dir string) (*swarmKit, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	conn, err := grpc.NewClient("unix://"+controlSocket(dir), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)),
		grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{InsecureSkipVerify: true}))) //nolint:gosec // our own socket; SwarmKit's clients do the same
	if err != nil {
		return nil, err
	}
	s := &swarmKit{cmd: exec.CommandContext(ctx, self, managerCommand, "-swarmkit", dir), conn: conn, control: api.NewControlClient(conn)}
	s.cmd.Stderr = os.Stderr
	if err := s.cmd.Start(); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		if s.join, err = s.readInvitation(ctx); err == nil {
			if err = s.removeNetworks(ctx); err == nil {
				return s, nil
			}
		}
		if !loop.Sleep(ctx, pollInterval) {
			s.close()
			return nil, fmt.Errorf("start SwarmKit's manager: %w", err)
		}
	}
}

func (s *swarmKit) readInvitation(ctx context.Context) (invitation, error) {
	clusters, err := s.control.ListClusters(ctx, &api.ListClustersRequest{})
	if err != nil {
		return invitation{}, err
	}
	nodes, err := s.control.ListNodes(ctx, &api.ListNodesRequest{})
	if err != nil {
		return invitation{}, err
	}
	if len(clusters.Clusters) == 0 || len(nodes.Nodes) == 0 || nodes.Nodes[0].Status.State != api.NodeStatus_READY {
		return invitation{}, errors.New("its node is not ready")
	}
	return invitation{nodes.Nodes[0].ManagerStatus.Addr, clusters.Clusters[0].RootCA.JoinTokens.Worker}, nil
}

// removeNetworks removes the ingress network. Bare SwarmKit has no driver for it, and would try again and again to give
// each node an address.
func (s *swarmKit) removeNetworks(ctx context.Context) error {
	networks, err := s.control.ListNetworks(ctx, &api.ListNetworksRequest{})
	if err != nil {
		return err
	}
	for _, n := range networks.Networks {
		if _, err := s.control.RemoveNetwork(ctx, &api.RemoveNetworkRequest{NetworkID: n.ID}); err != nil {
			return err
		}
	}
	return nil
}

// close kills the manager without a clean shutdown: its state is not used again.
func (s *swarmKit) close() {
	s.conn.Close()
	_ = s.cmd.Process.Kill()
	_ = s.cmd.Wait()
}

func (s *swarmKit) invitation() invitation { return s.join }

func (s *swarmKit) process() process { return process(s.cmd.Process.Pid) }

func (s *swarmKit) record(context.Context, string) func() { return func() {} }

func (s *swarmKit) create(ctx context.Context, i, replicas int) error {
	_, err := s.control.CreateService(ctx, &api.CreateServiceRequest{Spec: &api.ServiceSpec{
		Annotations: api.Annotations{Name: serviceName(i)},
		Task:        api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{Image: image}}},
		Mode:        &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: uint64(replicas)}},
	}})
	return err
}

func (s *swarmKit) running(ctx context.Context) (n int, err error) {
	services, err := s.control.ListServices(ctx, &api.ListServicesRequest{})
	if err != nil {
		return 0, err
	}
	var ask api.ListServiceStatusesRequest
	for _, service := range services.Services {
		ask.Services = append(ask.Services, service.ID)
	}
	answer, err := s.control.ListServiceStatuses(ctx, &ask)
	if err != nil {
		return 0, err
	}
	for _, status := range answer.Statuses {
		n += int(status.RunningTasks)
	}
	return n, nil
}

// SPDX-License-Identifier: BSD-2-Clause

// Command grpcapp is a grpc-go server on port 80 for the e2e tests. Its health service says of
// "shop" that it serves, from a second after the start until SIGUSR1. Its method UnaryCall of
// grpc.testing.TestService returns the hostname, and fails during that first second.
package main

import (
	"context"
	"log"
	"net"
	"os"
	"os/signal"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthapi "google.golang.org/grpc/health/grpc_health_v1"
	testapi "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"
)

type shop struct {
	testapi.UnimplementedTestServiceServer
	warm time.Time
}

func (s shop) UnaryCall(context.Context, *testapi.SimpleRequest) (*testapi.SimpleResponse, error) {
	if time.Now().Before(s.warm) {
		return nil, status.Error(codes.Unavailable, "still starting")
	}
	host, err := os.Hostname()
	return &testapi.SimpleResponse{Hostname: host}, err
}

func main() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGUSR1, syscall.SIGTERM)
	l, err := net.Listen("tcp", ":80") //nolint:gosec // a container's server
	if err != nil {
		log.Fatal(err)
	}
	server, statuses := grpc.NewServer(), health.NewServer()
	healthapi.RegisterHealthServer(server, statuses)
	testapi.RegisterTestServiceServer(server, shop{warm: time.Now().Add(time.Second)})
	statuses.SetServingStatus("shop", healthapi.HealthCheckResponse_NOT_SERVING)
	time.AfterFunc(time.Second, func() { statuses.SetServingStatus("shop", healthapi.HealthCheckResponse_SERVING) })
	go func() {
		for <-signals == syscall.SIGUSR1 {
			statuses.Shutdown()
		}
		server.GracefulStop()
	}()
	if err := server.Serve(l); err != nil {
		log.Fatal(err)
	}
}

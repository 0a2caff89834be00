// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync/atomic"

	"github.com/miekg/dns"

	"satld/bench/internal/namespace"
)

// route is a way from a client to the service. Each has its own rows.
type route struct {
	name string
	addr string
	dial func(ctx context.Context, network, addr string) (net.Conn, error) // nil is the default dialer
}

func published(name string, port int) route {
	return route{name: name, addr: fmt.Sprintf("127.0.0.1:%d", port)}
}

// balanced returns a route from a container's network namespace to the addresses that dockerd's DNS has for
// the service at that moment, in turn. It stands in for a published port, which the replicas of Docker Compose
// cannot share, and for which Swarm needs IPVS. Swarm adds a task to IPVS and to DNS in the same step.
func balanced(name, netns string) route {
	var turn atomic.Int64
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return namespace.Open(netns, func() (net.Conn, error) {
			addrs, err := resolve(ctx, "web.")
			if err != nil {
				return nil, err
			}
			next := addrs[int(turn.Add(1))%len(addrs)]
			return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(next, "80"))
		})
	}
	return route{name: name, addr: "web", dial: dial}
}

// resolve returns the sorted addresses of a name. Unlike Go's resolver, it stays in the namespace of its thread.
func resolve(ctx context.Context, name string) ([]string, error) {
	query := new(dns.Msg).SetQuestion(name, dns.TypeA).SetEdns0(dns.DefaultMsgSize, false)
	reply, err := dns.ExchangeContext(ctx, query, "127.0.0.11:53")
	if err != nil {
		return nil, err
	}
	var addrs []string
	for _, record := range reply.Answer {
		if a, ok := record.(*dns.A); ok {
			addrs = append(addrs, a.A.String())
		}
	}
	if len(addrs) == 0 {
		return nil, errors.New("the service has no address")
	}
	slices.Sort(addrs)
	return addrs, nil
}

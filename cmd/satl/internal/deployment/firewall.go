// SPDX-License-Identifier: BSD-2-Clause

package deployment

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/cmd/satl/internal/output"
	"satld/internal/model/hostdrops"
)

// errFirewall ends a deploy that has succeeded, but whose clients cannot reach it. Nothing is rolled back.
var errFirewall = errors.New("the services are deployed, but a firewall drops their traffic")

// unrouted waits until the packet filters hold the rules of the services that have succeeded, and returns why they do not.
func (w *deployWatch) unrouted(ctx context.Context) ([]satl.Obstacle, error) {
	if w.outage != nil {
		return nil, nil
	}
	return w.routing.Await(ctx, w.ids(func(s *watched) bool { return s.Result.Succeeded() }), w.deadline)
}

// firewallError returns errFirewall with each advice once, or nil without problems.
func firewallError(problems map[string]*satl.Problem) error {
	if len(problems) == 0 {
		return nil
	}
	var advice []string
	for _, p := range problems {
		advice = append(advice, output.Printable(p.Advice))
	}
	slices.Sort(advice)
	return fmt.Errorf("%w. %s", errFirewall, strings.Join(slices.Compact(advice), " "))
}

// warnOfFirewalls names the firewalls that drop traffic of tasks, for a deploy that does not wait to see whom that affects.
func (w *deployWatch) warnOfFirewalls(ctx context.Context) {
	nodes, err := w.daemon.NodeList(ctx, swarm.NodeListOptions{})
	for _, n := range nodes {
		if n.Status.State == swarm.NodeStateDown {
			continue
		}
		report, decodeErr := hostdrops.Decode(n.Description.Engine.Labels[hostdrops.Label])
		err = errors.Join(err, decodeErr)
		for _, d := range report.Drops {
			node := n.Description.Hostname
			output.PrintLine(w.Docker.Err(), "WARNING: %s on node %s drops forwarded traffic, so clients may not reach the services. %s", d.Firewall, node, d.Advice(node))
		}
	}
	if err != nil {
		output.PrintLine(w.Docker.Err(), "WARNING: cannot check whether a firewall drops the traffic of the services: %s", err.Error())
	}
}

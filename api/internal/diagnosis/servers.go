// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/objects"
	"satld/healthcheck"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/replica"
	"satld/internal/store/storepeek"
	"satld/swarmspec"
)

// server is another service of the stack, which a failing task may try to reach.
type server struct {
	key       string // its name in the file
	service   *api.Service
	apart     bool      // it shares no network with the failing task
	addresses []string  // its virtual IPs
	task      *api.Task // one that serves, or nil
	listening []healthcheck.Listener
}

// is reports whether a host is a name or an address of the server.
func (s server) is(host string) bool {
	return host == s.key || swarmspec.HasName(&s.service.Spec, host) || slices.Contains(s.addresses, host)
}

// open returns the ports on which others can reach the server.
func (s server) open() (ports []uint16) {
	for _, l := range s.listening {
		if !l.Loopback {
			ports = append(ports, l.Port)
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}

// targetOf returns the port of the server that a published port leads to, or 0.
func (s server) targetOf(published uint16) uint16 {
	if e := s.service.Endpoint; e != nil {
		if i := slices.IndexFunc(e.Ports, func(p *api.PortConfig) bool { return p.PublishedPort == uint32(published) }); i >= 0 {
			return uint16(e.Ports[i].TargetPort)
		}
	}
	return 0
}

// lacksServer reports whether a task of the service has failed to reach a server.
func lacksServer(in *Input) bool {
	return slices.ContainsFunc(in.Tasks, func(t *api.Task) bool { return missesServer(in.Evidence[t.ID]) }) ||
		slices.ContainsFunc(in.Records, func(r Record) bool { return r.Gate != nil && missesServer(*r.Gate) })
}

// addServers adds the other services of its stack to each service that misses a server, and asks where these listen.
func (x Examiner) addServers(ctx context.Context, inputs []Input) {
	byNode := make(map[string][]string)
	for i := range inputs {
		in := &inputs[i]
		if in.Service.Spec.Annotations.Labels[dockerlabel.Stack] == "" || !lacksServer(in) {
			continue
		}
		x.Cluster.Store().View(func(tx store.ReadTx) { in.servers = readServers(in, tx) })
		virtualIPs := x.VirtualIPs()
		for j, s := range in.servers {
			for _, vip := range virtualIPs(s.service) {
				address, _, _ := strings.Cut(vip.Addr, "/")
				in.servers[j].addresses = append(in.servers[j].addresses, address)
			}
			if t := s.task; t != nil && !slices.Contains(byNode[t.NodeID], t.ID) {
				byNode[t.NodeID] = append(byNode[t.NodeID], t.ID)
			}
		}
	}
	if len(byNode) == 0 {
		return
	}
	evidence := x.ask(ctx, byNode)
	for _, in := range inputs {
		for i, s := range in.servers {
			if s.task != nil {
				in.servers[i].listening = evidence[s.task.ID].Listening
			}
		}
	}
}

// readServers returns the other services of the stack, by name.
func readServers(in *Input, tx store.ReadTx) (found []server) {
	stack := in.Service.Spec.Annotations.Labels[dockerlabel.Stack]
	for other := range storepeek.EachService(tx) {
		labels := other.Spec.Annotations.Labels
		if other.ID == in.Service.ID || labels[dockerlabel.Stack] != stack {
			continue
		}
		s := server{
			key:     replica.Task{Stack: stack, Service: other.Spec.Annotations.Name, Key: labels[replica.LabelKey]}.FileKey(),
			service: other, apart: !inAnyNetworkOf(in.Service, other),
		}
		tasks := storepeek.TasksOf(tx, other.ID)
		if i := slices.IndexFunc(tasks, in.serves); i >= 0 {
			s.task = tasks[i]
		}
		found = append(found, s)
	}
	slices.SortFunc(found, func(a, b server) int { return cmp.Compare(a.key, b.key) })
	return found
}

// inAnyNetworkOf counts the predefined networks too, unlike links.Neighbours.
func inAnyNetworkOf(a, b *api.Service) bool {
	return slices.ContainsFunc(a.Spec.Task.Networks, func(n *api.NetworkAttachmentConfig) bool { return objects.InNetwork(b, n.Target) })
}

// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/cluster/objects"
	"satld/healthcheck"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/facts"
	"satld/internal/model/portaddr"
	"satld/internal/model/route"
	"satld/internal/model/stacks"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
	"satld/swarmspec"
)

// placeRouteLabels moves each label of routes to where it is stored, because users may write both in either place.
// The routes belong to the service, so that changing them replaces no task. The port belongs to its tasks.
func placeRouteLabels(spec *swarm.ServiceSpec, current *api.Service) error {
	c := spec.TaskTemplate.ContainerSpec
	if c == nil {
		return nil // admitRuntime refuses it
	}
	if routes, set := c.Labels[route.Label]; set && checkRoutes(routes) != "" { // here, the error can name the user's key
		return inStack(spec, under(keyContainerLabels, errLabel(route.Label, "%s", checkRoutes(routes))))
	}
	var storedRoutes, storedPort string
	if current != nil {
		storedRoutes, storedPort = current.Spec.Annotations.Labels[route.Label], current.Spec.Task.GetContainer().Labels[route.LabelPort]
	}
	return inStack(spec, under(keyContainerLabels, cmp.Or(
		moveLabel(route.Label, &c.Labels, &spec.Labels, storedRoutes),
		moveLabel(route.LabelPort, &spec.Labels, &c.Labels, storedPort),
	)))
}

// moveLabel moves a label to another map. It may replace the stored value there, which an update only repeats.
func moveLabel(name string, from, to *map[string]string, stored string) error {
	value, misplaced := (*from)[name]
	if !misplaced {
		return nil
	}
	if other, both := (*to)[name]; both && other != value && other != stored {
		return errLabel(name, "has two values, %q and %q: set it either for the service or for its containers", value, other)
	}
	*from, *to = maps.Clone(*from), maps.Clone(*to)
	delete(*from, name)
	putLabel(to, name, value)
	return nil
}

func checkRoutes(value string) string {
	if _, err := route.Parse(value); err != nil {
		return err.Error()
	}
	return ""
}

// admitRouteSettings refuses labels of routes that could not work with the rest of a spec.
func admitRouteSettings(spec *swarm.ServiceSpec) error {
	port, hasPort := spec.TaskTemplate.ContainerSpec.Labels[route.LabelPort]
	_, err := route.ParsePort(port)
	routed := route.In(spec.Labels)
	switch {
	case hasPort && err != nil:
		return errLabel(route.LabelPort, "%v", err)
	case !routed:
		return nil
	case traits.RequestLifetime(spec).IsJob():
		return errLabel(route.Label, "cannot be used with a job, whose tasks end")
	}
	probes, _ := healthcheck.Resolve(probeSpec(spec)) // admitHealth reports an error
	all := probes.All()
	overTLS := slices.ContainsFunc(all, func(s healthcheck.Settings) bool { return s.TLS != nil })
	plain := slices.ContainsFunc(all, func(s healthcheck.Settings) bool { return s.Kind.Connects() && s.TLS == nil })
	if overTLS && !plain && !hasPort {
		return errLabel(route.Label, "needs %s here: the probe uses TLS, and the gateway speaks plain HTTP to tasks", route.LabelPort)
	}
	return nil
}

// routeLabelWarnings warns of labels that were probably meant for routes. A port without a route is not refused,
// because taking a site's route away would then need another change, which replaces its tasks.
func routeLabelWarnings(spec *swarm.ServiceSpec) (warnings []string) {
	routes, ofTasks := route.Of(spec.Labels), spec.TaskTemplate.ContainerSpec.Labels
	if len(routes) == 0 && ofTasks[route.LabelPort] != "" {
		return []string{fmt.Sprintf("label %s has no effect without %s", route.LabelPort, route.Label)}
	}
	for _, labels := range []map[string]string{spec.Labels, ofTasks} {
		warnings = append(warnings, labelWarnings(labels, func(name string) string {
			if labels[name] != "" || !resemblesRoute(name, routes) {
				return ""
			}
			return "if it is another host for " + route.Label + ", put the whole list in quotes"
		})...)
	}
	return warnings
}

// resemblesRoute reports whether a name is a host in the top-level domain of some routes. Between braces, YAML
// makes a key of what follows a comma.
func resemblesRoute(name string, routes []route.Route) bool {
	parsed, err := route.Parse(name)
	return err == nil && slices.ContainsFunc(routes, func(r route.Route) bool {
		return path.Ext(r.Host) != "" && path.Ext(r.Host) == path.Ext(parsed[0].Host)
	})
}

// admitRoutes checks the routes and the ports of a spec against its networks, the nodes and the other services.
func (c *Change) admitRoutes() error {
	c.reachFromOtherNodes()
	if c.request.purpose.isPart() {
		return nil // its deploy may also change the others
	}
	if err := c.checkGatewayPorts(); err != nil {
		return inStack(c.spec, under("ports", err))
	}
	if !route.In(c.spec.Labels) {
		return nil
	}
	err := cmp.Or(c.checkRouteNetworks(), c.checkGateways())
	if taken := route.FindTaken(labelsOrNil(c.Current), c.spec.Labels, c.otherServices); err == nil && taken != nil {
		err = about(route.Label, fault.Conflict("%v: %s", taken, c.adviseFreeing(taken.Holder)))
	}
	return inStack(c.spec, under(keyContainerLabels, err))
}

// adviseFreeing says how a service gives up its route.
func (c *Change) adviseFreeing(holder string) string {
	stack, stored := c.spec.Labels[dockerlabel.Stack], c.request.stored(holder)
	isOrphan := c.request.isDeploy && !c.request.deploys(holder) && stored != nil && stacks.Of(&stored.Spec) == stack
	switch {
	case isOrphan && facts.OfCompose(c.spec.Labels):
		return "if this service takes its place, deploy with --remove-orphans"
	case isOrphan:
		return "if this service takes its place, deploy with --prune"
	}
	return "remove it there first, or choose another host or path"
}

func (r *Request) deploys(name string) bool {
	return slices.ContainsFunc(r.stack.Services, func(s swarm.ServiceSpec) bool { return s.Name == name })
}

// checkRouteMove refuses to take a route from a service that stays, for tasks that have yet to prove themselves. The
// route moves at once, and no rollback of this service would return it.
func (c *Change) checkRouteMove() error {
	if purpose := c.request.purpose; purpose != Write && purpose != DryRun {
		return nil
	}
	taken := route.FindTaken(labelsOrNil(c.Current), c.spec.Labels, func(yield func(string, map[string]string) bool) {
		for _, s := range c.request.stack.Services {
			if stored := c.request.stored(s.Name); stored != nil && s.Name != c.spec.Name && !yield(s.Name, stored.Spec.Annotations.Labels) {
				return
			}
		}
	})
	if taken == nil || c.Current != nil && !c.startsRollout() {
		return nil
	}
	return inStack(c.spec, under(keyContainerLabels, about(route.Label, fault.Conflict(
		"%v, and would be down if the new tasks of this one failed: deploy this service under another host first, and then move the route", taken))))
}

// otherServices yields the names and labels of the other services, as they will be after the request.
func (c *Change) otherServices(yield func(string, map[string]string) bool) {
	stack := c.request.stack
	for _, s := range stack.Services {
		labels := s.Labels
		if container := s.TaskTemplate.ContainerSpec; container != nil && route.In(container.Labels) { // its turn is still to come
			labels = container.Labels
		}
		if s.Name != c.spec.Name && !yield(s.Name, labels) {
			return
		}
	}
	for _, s := range objects.Services(c.k.Cluster) {
		name := s.Spec.Annotations.Name
		replaced := slices.Contains(stack.Remove, name) || c.request.deploys(name)
		if !replaced && !yield(name, s.Spec.Annotations.Labels) {
			return
		}
	}
}

// checkRouteNetworks refuses a route to tasks that have no network which is meant for the gateway's clients.
func (c *Change) checkRouteNetworks() error {
	if c.k.OnHost(c.spec) {
		return errLabel(route.Label, "cannot be used in the host network: give the service a network of its own")
	}
	attachments := c.request.attachmentsOf(c.spec)
	onLAN := func(at attachment) bool { return at.settings.OnLAN() }
	switch {
	case slices.ContainsFunc(attachments, onLAN):
		return errLabel(route.Label, "cannot be used in a network of driver macvlan, where clients reach tasks at their own addresses")
	case onlyInternal(c.spec, attachments):
		return errLabel(route.Label, "would open a service whose networks are all internal: also put it into a network that is not")
	}
	return nil
}

// checkGateways refuses a first route while a node would ignore it, or no node would serve it.
func (c *Change) checkGateways() error {
	if route.In(labelsOrNil(c.Current)) {
		return nil
	}
	nodes, off := objects.Nodes(c.k.Cluster), 0
	for _, n := range nodes {
		switch ports := swarmspec.EngineLabel(n, route.EngineLabel); {
		case ports == route.Off:
			off++
		case ports == "" && swarmspec.EngineLabel(n, swarmspec.AddrLabel) != "" && n.ID != c.k.NodeID(): // its own description may be from before the upgrade
			return about(route.Label, fault.Conflict("cannot add a route: node %s runs a release of satld without a gateway: upgrade or remove the node", swarmspec.NodeName(n)))
		}
	}
	if off > 0 && off == len(nodes) {
		return about(route.Label, fault.Conflict("cannot add a route: gateway_http_addr and gateway_https_addr are off in the satld.toml of every node"))
	}
	return nil
}

// checkGatewayPorts refuses to begin publishing a port on which gateways serve routes.
func (c *Change) checkGatewayPorts() error {
	if c.spec.EndpointSpec == nil {
		return nil
	}
	ofGateways := c.gatewayPorts()
	for _, p := range c.spec.EndpointSpec.Ports {
		isTCP := p.Protocol == "" || p.Protocol == swarm.PortConfigProtocolTCP
		if !isTCP || len(portaddr.Singles(&api.PortConfig{Name: p.Name})) > 0 || !ofGateways[fmt.Sprint(p.PublishedPort)] || c.publishesAlready(p.PublishedPort) {
			continue
		}
		if name := c.routedService(); name != "" {
			return about(fmt.Sprint(p.PublishedPort), fault.Conflict(
				"port '%d' is in use by the gateway, for the route of service '%s': give this service a route with the label %s, or publish another port", p.PublishedPort, name, route.Label))
		}
	}
	return nil
}

func (c *Change) gatewayPorts() map[string]bool {
	ports := make(map[string]bool)
	for _, n := range objects.Nodes(c.k.Cluster) {
		for port := range strings.FieldsSeq(swarmspec.EngineLabel(n, route.EngineLabel)) {
			ports[port] = true
		}
	}
	return ports
}

func (c *Change) publishesAlready(port uint32) bool {
	return c.Current != nil && c.Current.Spec.Endpoint != nil &&
		slices.ContainsFunc(c.Current.Spec.Endpoint.Ports, func(p *api.PortConfig) bool { return p.PublishedPort == port && p.Protocol == api.ProtocolTCP })
}

// routedService returns the name of a service that has a route after the request, or "".
func (c *Change) routedService() string {
	if route.In(c.spec.Labels) {
		return c.spec.Name
	}
	for name, labels := range c.otherServices {
		if route.In(labels) {
			return name
		}
	}
	return ""
}

// reachFromOtherNodes has the tasks of a service replaced if it gets its first route, and other nodes could not reach them.
func (c *Change) reachFromOtherNodes() {
	if c.Current == nil || route.In(labelsOrNil(c.Current)) || !route.In(c.spec.Labels) || len(objects.Nodes(c.k.Cluster)) < 2 {
		return
	}
	var local bool
	c.k.Cluster.Store().View(func(tx store.ReadTx) {
		local = slices.ContainsFunc(storepeek.TasksOf(tx, c.Current.ID), func(t *api.Task) bool {
			return t.DesiredState <= api.TaskStateRunning && !swarmspec.InOverlay(t)
		})
	})
	if local && c.spec.TaskTemplate.ForceUpdate == c.Current.Spec.Task.ForceUpdate {
		c.spec.TaskTemplate.ForceUpdate++
		c.say(satl.WarningChange, fmt.Sprintf("service %s: its first route replaces its tasks, because they are in no network in which other nodes reach them", c.spec.Name))
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/containerd/errdefs"
	dockernet "github.com/docker/docker/api/types/network"
	"github.com/docker/docker/daemon/cluster/convert"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/identity"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/executor"
	"satld/internal/loop"
	"satld/network"
)

// maxNetworkName is the maximum length of a network's name in bytes.
const maxNetworkName = 255

// overlayNames matches valid names of overlay networks, which become part of DNS names.
var overlayNames = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_.-]{0,62}$`)

func (h *networkHandler) create(w http.ResponseWriter, r *http.Request) error {
	var req dockernet.CreateRequest
	if err := decodeJSON(w, r, &req); err != nil {
		return err
	}
	stored, wanted, err := h.plan(&req)
	if err != nil {
		return err
	}
	if !executor.IsOverlay(stored) {
		if err := h.awaitSubnet(r.Context(), wanted); err != nil {
			return overlapError(err)
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, n := range h.catalog.all() {
		if n.named(req.Name) {
			return errConflict("network with name %s already exists", req.Name)
		}
	}
	if executor.IsOverlay(stored) {
		if err := ensureCluster(r.Context(), h.cluster); err != nil {
			return err
		}
		// The leader assigns the subnet, and nodes create the network once they get
		// an address in it.
		stored.DriverState = nil
		if err := h.cluster.CreateNetwork(r.Context(), stored); err != nil {
			return err
		}
		return writeJSON(w, http.StatusCreated, &dockernet.CreateResponse{ID: stored.ID})
	}
	made, err := h.networks.Ensure(r.Context(), wanted)
	if wanted.Subnet.IsValid() {
		err = overlapError(err)
	}
	if err != nil {
		return err
	}
	stored.IPAM = allocatedIPAM(made, stored.Spec.IPAM)
	if err := h.cluster.CreateNetwork(r.Context(), stored); err != nil {
		if undo := h.networks.Remove(context.WithoutCancel(r.Context()), made.ID); undo != nil {
			h.log.Error("cannot remove bridge after failed network create", "network", req.Name, "err", undo)
		}
		return err
	}
	return writeJSON(w, http.StatusCreated, &dockernet.CreateResponse{ID: made.ID})
}

// overlapError gives a conflict of subnets Docker's words and status.
func overlapError(err error) error {
	if errdefs.IsConflict(err) {
		return errForbidden("Pool overlaps with other one on this address space: %v", err)
	}
	return err
}

// How long, and at which interval, a new network waits for the tasks of a removed one to stop.
const (
	removedNetworkWait = 30 * time.Second
	removedNetworkPoll = 100 * time.Millisecond
)

// awaitSubnet waits until no removed overlay network has the subnets of a new one. It keeps them on
// this node until its tasks have stopped.
func (h *networkHandler) awaitSubnet(ctx context.Context, wanted network.Network) error {
	inTheWay := func(n network.Network) (removed bool) {
		if n.VNI != 0 && (n.Subnet.Overlaps(wanted.Subnet) || n.Subnet6.Overlaps(wanted.Subnet6)) {
			h.cluster.Store().View(func(tx store.ReadTx) { removed = store.GetNetwork(tx, n.ID) == nil })
		}
		return removed
	}
	limited, cancel := context.WithTimeout(ctx, removedNetworkWait)
	defer cancel()
	for _, n := range slices.Clone(h.networks.List()) {
		for inTheWay(n) {
			err := h.networks.Remove(ctx, n.ID)
			if err == nil || errdefs.IsNotFound(err) {
				break
			}
			if !errdefs.IsConflict(err) || !loop.Sleep(limited, removedNetworkPoll) {
				return fmt.Errorf("removed network %s still has that subnet: %w", n.Name, err)
			}
		}
	}
	return nil
}

// plan checks a request, and returns the network to store and the settings of its bridge.
func (h *networkHandler) plan(req *dockernet.CreateRequest) (*api.Network, network.Network, error) {
	if err := h.admit(req); err != nil {
		return nil, network.Network{}, err
	}
	spec := convert.BasicNetworkCreateToGRPC(*req)
	if spec.IPAM != nil {
		for i, c := range req.IPAM.Config {
			spec.IPAM.Configs[i].Reserved = c.AuxAddress
		}
	}
	stored := &api.Network{ID: identity.NewID(), Spec: spec, DriverState: &api.Driver{Name: req.Driver}}
	wanted, err := bridgeSpec(stored) // also checks the addresses of an overlay network
	// The first address is reserved in any case.
	if g := wanted.Gateway6; err == nil && executor.IsOverlay(stored) && g.IsValid() && g != wanted.Subnet6.Addr().Next() {
		err = errNotSupported("gateway %s is not supported: in an overlay network, each node is the gateway of its containers", g)
	}
	return stored, wanted, err
}

// admit checks a request and fills in its defaults. An overlay network spans all
// nodes, while a bridge network exists separately on each.
func (h *networkHandler) admit(req *dockernet.CreateRequest) error {
	if req.Driver == "overlay" && !overlayNames.MatchString(req.Name) {
		return errInvalid("invalid network name %q: only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed, at most 63 characters", req.Name)
	}
	if strings.TrimSpace(req.Name) == "" || len(req.Name) > maxNetworkName || strings.ContainsFunc(req.Name, unicode.IsControl) {
		return errInvalid("invalid network name %q: must have 1 to %d printable characters", req.Name, maxNetworkName)
	}
	switch req.Name {
	case "bridge", "host", "none", "default", h.catalog.ownName:
		return errForbidden("%s is a pre-defined network and cannot be created", req.Name)
	}
	if req.Driver == "host" || req.Driver == "null" {
		return errForbidden("only one instance of %q network is allowed", req.Driver)
	}
	scope := map[string]string{"": scopeLocal, "bridge": scopeLocal, "overlay": scopeSwarm}[req.Driver]
	switch {
	case scope == "":
		return errNotSupported("network driver %q is not supported: use bridge or overlay", req.Driver)
	case req.Scope != "" && req.Scope != scope:
		return errInvalid("invalid scope %q: networks of driver %s have scope %s", req.Scope, req.Driver, scope)
	case req.Ingress && scope != scopeSwarm:
		return errForbidden("ingress network can only be global scope network")
	case req.Ingress && req.Attachable:
		return errInvalid("ingress network cannot be attachable")
	case req.ConfigOnly || req.ConfigFrom != nil && req.ConfigFrom.Network != "":
		return errNotSupported("configuration-only networks are not supported")
	case req.EnableIPv4 != nil && !*req.EnableIPv4:
		return errNotSupported("networks without IPv4 are not supported")
	}
	if req.Driver == "" {
		req.Driver = "bridge"
	}
	req.ConfigFrom = nil
	if err := defaultIPv6(req); err != nil {
		return err
	}
	if err := admitIPv6(req); err != nil {
		return err
	}
	if req.Driver == "overlay" {
		return admitOverlay(req)
	}
	return admitIPAM(req.IPAM)
}

// admitOverlay refuses unsupported options of overlay networks.
func admitOverlay(req *dockernet.CreateRequest) error {
	for name := range req.Options {
		if name != executor.EncryptedOption {
			return errNotSupported("network option %q is not supported in overlay networks", name)
		}
	}
	if err := admitIPAM(req.IPAM); err != nil {
		return err
	}
	if req.IPAM != nil {
		for _, c := range req.IPAM.Config {
			if c.IPRange != "" || len(c.AuxAddress) > 0 {
				return errNotSupported("IP ranges and auxiliary addresses are not supported in overlay networks")
			}
		}
	}
	return nil
}

// admitIPAM refuses unsupported ways to manage addresses.
func admitIPAM(ipam *dockernet.IPAM) error {
	if ipam == nil {
		return nil
	}
	if ipam.Driver != "" && ipam.Driver != "default" || len(ipam.Options) > 0 {
		return errNotSupported("IPAM drivers and options are not supported")
	}
	count := map[bool]int{}
	for _, c := range ipam.Config {
		if count[isIPv6(c.Subnet)]++; count[isIPv6(c.Subnet)] > 1 {
			return errNotSupported("more than one subnet in a network is not supported")
		}
	}
	return nil
}

func (h *networkHandler) remove(w http.ResponseWriter, r *http.Request) error {
	n, err := h.catalog.find(pathVar(r, "id"), "")
	if err != nil {
		return err
	}
	if n.predefined {
		return errForbidden("%s is a pre-defined network and cannot be removed", n.Name)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	use := h.usage()
	if svcs := use.services[n.ID]; len(svcs) > 0 {
		return errConflict("network %s is in use by service %s", n.Name, svcs[0].Spec.Annotations.Name)
	}
	if err := h.drop(r.Context(), n); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// drop removes an unused network.
func (h *networkHandler) drop(ctx context.Context, n *netInfo) error {
	if n.Driver != "bridge" {
		return h.dropOverlay(ctx, n.ID)
	}
	// The bridge goes first: that fails if a container is attached, and keeps others from
	// starting in the network.
	bridge, known := h.networks.Get(n.ID)
	err := h.networks.Remove(ctx, n.ID)
	switch {
	case errdefs.IsConflict(err):
		return errForbidden("error while removing network: network %s id %s has active endpoints%s", n.Name, n.ID, h.namesIn(n.ID))
	case err != nil && !errdefs.IsNotFound(err):
		return err
	}
	err = h.cluster.RemoveNetwork(ctx, n.ID)
	if err != nil && known {
		if _, undo := h.networks.Ensure(context.WithoutCancel(ctx), bridge); undo != nil {
			h.log.Error("cannot restore bridge after failed network removal", "network", n.Name, "err", undo)
		}
	}
	return err
}

// namesIn lists the containers that are attached to a network.
func (h *networkHandler) namesIn(id string) string {
	var names []string
	for _, c := range h.usage().containers[id] {
		names = append(names, c.Name)
	}
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	return " (" + strings.Join(names, ", ") + ")"
}

// dropOverlay removes an overlay network from the store, and its bridge from this node.
//
// `docker stack rm` removes services and then their networks, whose tasks may still be
// stopping. The store refuses to remove a network in use, so dropOverlay retries for up to
// orphanWait. If a task is still attached to the bridge, sweep removes the bridge later.
func (h *networkHandler) dropOverlay(ctx context.Context, id string) error {
	for until := time.Now().Add(orphanWait); ; {
		err := h.cluster.RemoveNetwork(ctx, id)
		switch {
		case err == nil:
			h.removeBridge(ctx, id)
			return nil
		case status.Code(err) != codes.FailedPrecondition:
			return err
		case time.Now().After(until):
			return errConflict("%s", status.Convert(err).Message())
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(orphanPoll):
		}
	}
}

const (
	// orphanWait is how long drop waits for the tasks of a removed service to stop.
	orphanWait = 3 * time.Second
	orphanPoll = 50 * time.Millisecond // between two attempts
)

func (h *networkHandler) removeBridge(ctx context.Context, id string) {
	err := h.networks.Remove(ctx, id)
	if err != nil && !errdefs.IsNotFound(err) && !errdefs.IsConflict(err) {
		h.log.Warn("cannot remove bridge, retrying", "network", id, "err", err)
	}
}

// sweep removes this node's bridges whose network is no longer in the store. Bridges
// in use are left for a later sweep.
func (h *networkHandler) sweep(ctx context.Context) {
	if !h.cluster.Manager() {
		return // workers have no store; their manager tells them about overlay networks
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	known := map[string]bool{network.DefaultID: true}
	created := false
	h.cluster.Store().View(func(tx store.ReadTx) {
		clusters, _ := store.FindClusters(tx, store.All)
		created = len(clusters) > 0
		all, _ := store.FindNetworks(tx, store.All)
		for _, n := range all {
			known[n.ID] = true
		}
	})
	if !created {
		return // a new cluster gets this node's networks when it is created
	}
	for _, n := range h.networks.List() {
		if !known[n.ID] && ctx.Err() == nil {
			h.removeBridge(ctx, n.ID)
		}
	}
}

const (
	sweepPeriod  = 2 * time.Second
	sweepTimeout = 10 * time.Second
)

// run sweeps the bridges of this node until ctx is done.
func (h *networkHandler) run(ctx context.Context) {
	tick := time.NewTicker(sweepPeriod)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			bounded, cancel := context.WithTimeout(ctx, sweepTimeout)
			h.sweep(bounded)
			cancel()
		}
	}
}

func (h *networkHandler) prune(w http.ResponseWriter, r *http.Request) error {
	args, until, err := pruneFilters(r, "label", "label!", "until")
	if err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	use := h.usage()
	report := dockernet.PruneReport{NetworksDeleted: []string{}}
	for _, n := range h.catalog.all() {
		if n.predefined || n.Ingress || !use.unused(n.ID) || !until.IsZero() && n.Created.After(until) || !matchesPrune(args, n.Labels) {
			continue
		}
		if err := h.drop(r.Context(), n); err != nil {
			h.log.Warn("cannot prune network", "network", n.Name, "err", err)
			continue
		}
		report.NetworksDeleted = append(report.NetworksDeleted, n.Name)
	}
	return writeJSON(w, http.StatusOK, &report)
}

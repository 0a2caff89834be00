// SPDX-License-Identifier: BSD-2-Clause

// Package oneoffs serves `satl service run`: a manager has a node create the container, and then relays
// between the client and that node. Package oneoff has the protocol.
package oneoffs

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"path"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/identity"

	"satld/api/internal/admit"
	"satld/api/internal/httpx"
	"satld/cluster/access"
	"satld/cluster/allocator"
	"satld/cluster/nodeapi"
	"satld/cluster/objects"
	"satld/internal/model/oneoff"
	"satld/internal/util/fault"
	"satld/swarmspec"
)

// mediaType is that of an upgraded connection.
const mediaType = "application/vnd.satl.run"

// Cluster has the services and the nodes.
type Cluster interface {
	objects.Reader
	nodeapi.Cluster
}

// Handler serves one-off commands.
type Handler struct {
	Cluster   Cluster
	Gate      access.Gate
	Admit     *admit.Checker
	Writer    objects.ServiceWriter
	CopyImage func(ctx context.Context, nodeID, ref string) error
	// Create creates a container on this node, and Grant gives that of any node an address in an overlay
	// network.
	Create func(ctx context.Context, o oneoff.Order) (oneoff.Container, error)
	Grant  func(ctx context.Context, nodeID, networkID, containerID string) error
}

// Routes registers the route. Unlike other requests to managers, it has no time limit.
func (h *Handler) Routes(r httpx.Router) {
	r.Post("/satl/v1/services/{id}/run", h.run)
}

func (h *Handler) run(w http.ResponseWriter, r *http.Request) error {
	if err := h.Gate.MustManage(false); err != nil {
		return err
	}
	if r.Header.Get("Upgrade") == "" {
		return fault.Invalid("the request has no Upgrade header; a proxy in front of satld must pass it on")
	}
	var req oneoff.Request
	if err := httpx.DecodeJSON(w, r, &req); err != nil {
		return err
	}
	if err := check(req); err != nil {
		return err
	}
	order, err := h.plan(r.Context(), httpx.PathVar(r, "id"), req)
	if req.Spec != nil && errdefs.IsNotFound(err) { // see oneoff.FromSpec
		return fault.Conflict("%v", err)
	}
	if err != nil {
		return err
	}
	node, err := h.create(r.Context(), order)
	if err != nil {
		return err
	}
	defer node.Close()
	// The container must exist first, because a node frees the addresses of containers that it does not have.
	if err := h.grantAddresses(r.Context(), order.Task); err != nil {
		return err
	}
	client, err := httpx.Hijack(w, r, mediaType)
	if err != nil {
		return err
	}
	defer client.Finish()
	if err := oneoff.Start(node); err != nil {
		return err
	}
	// Each side learns of the other's failure from the end of its connection.
	go func() {
		_, _ = io.Copy(node, client)
		node.Close()
	}()
	_, _ = io.Copy(client, node)
	return nil
}

func check(req oneoff.Request) error {
	if req.Dir != "" && !path.IsAbs(req.Dir) {
		return fault.Invalid("the working directory %q is not an absolute path", req.Dir)
	}
	return admit.Env(req.Env)
}

// plan resolves the names in a request, and returns the order for a node.
func (h *Handler) plan(ctx context.Context, name string, req oneoff.Request) (oneoff.Order, error) {
	ctx, cancel := context.WithTimeout(ctx, httpx.ControlTimeout)
	defer cancel()
	if req.Spec != nil && name != oneoff.FromSpec {
		return oneoff.Order{}, fault.Invalid("a request with a spec needs %q for the service in its path", oneoff.FromSpec)
	}
	if req.Node != "" {
		node, err := objects.FindNode(ctx, h.Cluster, req.Node)
		if err != nil {
			return oneoff.Order{}, err
		}
		req.Node = node.ID
	}
	if req.Spec != nil {
		return h.planFromSpec(ctx, req)
	}
	service, err := objects.FindService(ctx, h.Cluster, name)
	if err != nil {
		return oneoff.Order{}, err
	}
	return allocator.PlanOneOff(h.Cluster.Store(), service.ID, h.Cluster.NodeID(), req)
}

// planFromSpec checks the spec of a request as for a deploy, and returns the order for a node.
func (h *Handler) planFromSpec(ctx context.Context, req oneoff.Request) (oneoff.Order, error) {
	service := &api.Service{ID: identity.NewID()}
	var deployed *api.Service
	if found := objects.ServicesNamed(h.Cluster, req.Spec.Name); len(found) > 0 {
		deployed, service = found[0], found[0].Copy()
	}
	change, err := h.Admit.Service(ctx, *req.Spec, deployed, admit.Reuse) // the warnings are about running it as a service
	if err != nil {
		return oneoff.Order{}, err
	}
	if err := h.Writer.Prepare(change.Next, cmp.Or(deployed, &api.Service{Spec: *change.Next}), "", ""); err != nil {
		return oneoff.Order{}, err
	}
	service.Spec = *change.Next
	return allocator.PlanOneOffAs(h.Cluster.Store(), service, h.Cluster.NodeID(), req)
}

// create has a node create the container, and returns the connection that owns it.
func (h *Handler) create(ctx context.Context, o oneoff.Order) (io.ReadWriteCloser, error) {
	n, err := nodeapi.Find(h.Cluster, o.Task.NodeID)
	if err != nil {
		return nil, err
	}
	conn, err := n.Upgrade(ctx, nodePath, o)
	image := o.Task.Spec.GetContainer().Image
	lacksImage, pinned := errdefs.IsFailedPrecondition(err), strings.Contains(image, "@")
	if !lacksImage || !pinned {
		return conn, err
	}
	// A node may ask other nodes only for the images of its tasks.
	if copyErr := h.CopyImage(ctx, n.ID, image); copyErr != nil {
		return nil, fault.Conflict("%v; %v", err, copyErr)
	}
	return n.Upgrade(ctx, nodePath, o)
}

// grantAddresses lets the container join its overlay networks, even those that are not attachable.
func (h *Handler) grantAddresses(ctx context.Context, t oneoff.Task) error {
	ctx, cancel := context.WithTimeout(ctx, httpx.ControlTimeout)
	defer cancel()
	for _, at := range t.Networks {
		if !swarmspec.IsOverlay(at.Network) {
			continue
		}
		if err := h.Grant(ctx, t.NodeID, at.Network.ID, swarmspec.ContainerID(t.ID)); err != nil {
			return err
		}
	}
	return nil
}

// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/cluster"
	"satld/cluster/volumeops"
)

// clusterVolumes is what volumeRouter needs from the cluster.
type clusterVolumes interface {
	volumeops.Cluster
	clusterState
	clusterControl
	LeaderID() string
	VolumeLocations() []cluster.VolumeLocation
	// NeededVolumes returns the volumes of this node that tasks need, each with the name of a task.
	NeededVolumes(ctx context.Context) (map[string]string, error)
}

// volumeRouter serves /satl/v1/volumes. Requests about one volume go to the node that has it: to the
// one that the query names, or the only one with a volume of that name. A node that is no manager
// knows only its own volumes.
type volumeRouter struct {
	cluster  clusterVolumes
	local    *localVolumes
	store    volumeops.Store // of this node
	operator volumeops.Operator
	nodeName string
	log      *slog.Logger
}

func (h *volumeRouter) routes(r routes) {
	r = r.whileLoading()                                                // this node's volumes are always available
	r.get("/satl/v1/volumes", make(turns, largeRequests).serve(h.list)) // waits for other nodes
	r.post("/satl/v1/volumes/{name}/rollback", h.rollback)
	r.post("/satl/v1/volumes/{name}/move", h.move)
	h.local.register(r, h.forward)
}

// nodeRoutes registers the routes for managers that forward requests to this node.
func (h *volumeRouter) nodeRoutes(r routes, docker *volumeHandler) {
	r = r.whileLoading()
	r.get("/satl/v1/volumes", func(w http.ResponseWriter, r *http.Request) error {
		return h.listOwn(w, r)
	})
	r.post("/satl/v1/volumes/{name}/rollback", h.onLeader(h.rollback))
	r.post("/satl/v1/volumes/{name}/move", h.onLeader(h.move))
	here := func(next handlerFunc) handlerFunc { return next }
	h.local.register(r, here)
	docker.register(r, here)
}

// onLeader refuses requests that would have to be forwarded again.
func (h *volumeRouter) onLeader(next handlerFunc) handlerFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		if !h.cluster.Leader() {
			return errUnavailable("the cluster has another leader now: try again")
		}
		return next(w, r)
	}
}

// manages reports whether this node knows the volumes of other nodes.
func (h *volumeRouter) manages() bool { return h.cluster.Manager() && h.cluster.Active() }

// forward wraps a handler for this node's volumes: it sends requests for others to their node.
func (h *volumeRouter) forward(next handlerFunc) handlerFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		id, err := h.locate(r)
		if err != nil {
			return err
		}
		if id == h.cluster.NodeID() {
			return next(w, r)
		}
		return h.send(w, r, id, nil)
	}
}

// locate returns the ID of the node that a request is for. That is this one if no node has the
// volume.
func (h *volumeRouter) locate(r *http.Request) (string, error) {
	name, node := pathVar(r, "name"), r.URL.Query().Get("node")
	if !h.manages() {
		if node != "" && node != "self" && node != h.nodeName && node != h.cluster.NodeID() {
			return "", errUnavailable("only a manager reaches the volumes of other nodes: run this command on a manager, or on node %s", node)
		}
		return h.cluster.NodeID(), nil
	}
	if node != "" {
		found, err := findNode(r.Context(), h.cluster.Control(), h.cluster.NodeID(), node)
		if err != nil {
			return "", err
		}
		return found.ID, nil
	}
	var on []string
	// A new volume is not in the cluster's store yet. One with a problem may have moved away.
	if v, err := h.store.Get(name); err == nil && v.Problem == nil {
		on = append(on, h.cluster.NodeID())
	}
	for _, l := range h.cluster.VolumeLocations() {
		if l.Volume == name && !slices.Contains(on, l.NodeID) {
			on = append(on, l.NodeID)
		}
	}
	switch len(on) {
	case 0:
		return h.cluster.NodeID(), nil
	case 1:
		return on[0], nil
	}
	for i, id := range on {
		on[i] = h.hostOf(id)
	}
	slices.Sort(on)
	return "", errConflict("nodes %s each have a volume %s: choose one with --node", strings.Join(on, ", "), name)
}

// elsewhere adds to the error for an unknown volume which other nodes have one of that name.
func (h *volumeRouter) elsewhere(name string, err error) error {
	if !errdefs.IsNotFound(err) || !h.manages() {
		return err
	}
	var hosts []string
	for _, l := range h.cluster.VolumeLocations() {
		if l.Volume == name && l.NodeID != h.cluster.NodeID() {
			hosts = append(hosts, h.hostOf(l.NodeID))
		}
	}
	if len(hosts) == 0 {
		return err
	}
	slices.Sort(hosts)
	return errNotFound("%v on this node, but on node %s: run the command there, or satl with --node", err, strings.Join(hosts, ", "))
}

// hostOf returns a node's name for messages.
func (h *volumeRouter) hostOf(id string) (name string) {
	name = id
	h.cluster.Store().View(func(tx store.ReadTx) {
		if n := store.GetNode(tx, id); n != nil {
			name = cluster.NodeName(n)
		}
	})
	return name
}

// send forwards a request to another node, and its response to the client. If the node is lost during the
// response, last is appended to it, unless it is nil.
func (h *volumeRouter) send(w http.ResponseWriter, r *http.Request, nodeID string, last []byte) (err error) {
	client, err := h.cluster.NodeClient(nodeID)
	if err != nil {
		return err
	}
	proxy := &httputil.ReverseProxy{
		Transport: client.Transport, FlushInterval: -1,
		Rewrite: func(p *httputil.ProxyRequest) { p.Out.URL.Scheme, p.Out.URL.Host = "http", nodeID },
		ModifyResponse: func(resp *http.Response) error {
			for name := range w.Header() { // those of every response
				resp.Header.Del(name)
			}
			if last != nil {
				resp.Body = &bodyWithLast{ReadCloser: resp.Body, last: last}
			}
			return nil
		},
		ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, failure error) {
			err = errUnavailable("node %s cannot be reached: %v", h.hostOf(nodeID), failure)
		},
		ErrorLog: slog.NewLogLogger(h.log.Handler(), slog.LevelDebug),
	}
	respondBeforeBody(w)
	proxy.ServeHTTP(w, r)
	if err == nil {
		discardBody(w, r) // of an import that the node has refused
	}
	return err
}

// rollback returns a volume to a snapshot. In a cluster the leader does that, because it can stop
// tasks.
func (h *volumeRouter) rollback(w http.ResponseWriter, r *http.Request) error {
	var in satl.RollbackVolume
	if err := decodeJSON(w, r, &in); err != nil {
		return err
	}
	nodeID, err := h.locate(r)
	if err != nil {
		return err
	}
	name := pathVar(r, "name")
	if !h.manages() {
		return writeProgress(w, func(report volumeops.Report) error {
			err := h.store.Rollback(context.WithoutCancel(r.Context()), name, in.Snapshot, in.Force)
			if err == nil {
				report(satl.VolumeProgress{Done: true})
			} else if task := runningTask(h.local.users(name)); task != "" && errdefs.IsConflict(err) {
				return errConflict("volume %s is in use by task %s, which only a manager can stop: run this command on a manager", name, task)
			}
			return err
		})
	}
	return h.lead(w, r, nodeID, in, func(report volumeops.Report) error {
		return h.operator.Rollback(r.Context(), name, nodeID, in, report)
	})
}

// runningTask returns the name of a task that runs with a volume, or "".
func runningTask(users []satl.VolumeUser) string {
	for _, u := range users {
		if u.TaskID != "" && u.Running {
			return u.Name
		}
	}
	return ""
}

// move moves a volume to another node.
func (h *volumeRouter) move(w http.ResponseWriter, r *http.Request) error {
	if !h.manages() {
		return errUnavailable("only a manager can move volumes: run this command on a manager")
	}
	var in satl.MoveVolume
	if err := decodeJSON(w, r, &in); err != nil {
		return err
	}
	from, err := h.locate(r)
	if err != nil {
		return err
	}
	to, err := findNode(r.Context(), h.cluster.Control(), h.cluster.NodeID(), in.Node)
	if err != nil {
		return err
	}
	in.Node = to.ID
	return h.lead(w, r, from, in, func(report volumeops.Report) error {
		return h.operator.Move(r.Context(), pathVar(r, "name"), from, to.ID, report)
	})
}

// lead performs an operation on the leader: here, or by sending the request there. in is its body, and
// nodeID the node of the volume.
func (h *volumeRouter) lead(w http.ResponseWriter, r *http.Request, nodeID string, in any, operate func(volumeops.Report) error) error {
	if h.cluster.Leader() {
		return writeProgress(w, operate)
	}
	leader := h.cluster.LeaderID()
	if leader == "" || leader == h.cluster.NodeID() {
		return errUnavailable("the cluster has no leader now: try again")
	}
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	r = r.Clone(r.Context())
	r.URL.RawQuery = url.Values{"node": {nodeID}}.Encode()
	r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	last, err := json.Marshal(satl.VolumeProgress{Error: fmt.Sprintf("node %s, which led the operation, stopped answering: `satl volume ls` shows where the volume is", h.hostOf(leader))})
	if err != nil {
		return err
	}
	return h.send(w, r, leader, last)
}

// bodyWithLast is the body of a response. If its connection is lost, it ends with last.
type bodyWithLast struct {
	io.ReadCloser
	last []byte
	lost bool
}

// Read implements io.Reader.
func (b *bodyWithLast) Read(p []byte) (n int, err error) {
	if !b.lost {
		if n, err = b.ReadCloser.Read(p); err == nil || err == io.EOF {
			return n, err
		}
		b.lost = true
		return n, nil
	}
	if len(b.last) == 0 {
		return 0, io.EOF
	}
	n = copy(p, b.last)
	b.last = b.last[n:]
	return n, nil
}

// writeProgress sends the progress of an operation, a JSON object on each line. An error before the
// first one has a status as usual; a later one is in the last line.
func writeProgress(w http.ResponseWriter, operate func(volumeops.Report) error) error {
	var out *flushWriter
	report := func(p satl.VolumeProgress) {
		if out == nil {
			w.Header().Set("Content-Type", "application/json")
			out = newFlushWriter(w)
		}
		_ = encodeJSON(out, p) // the client may be gone; its context then ends the operation
	}
	err := operate(report)
	if err == nil || out == nil {
		return err
	}
	report(satl.VolumeProgress{Error: errorText(err)})
	return nil
}

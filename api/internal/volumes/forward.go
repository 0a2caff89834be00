// SPDX-License-Identifier: BSD-2-Clause

package volumes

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

	"github.com/containerd/errdefs"

	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/cluster/objects"
	"satld/cluster/volumeops"
	"satld/internal/model/volumeapi"
	"satld/internal/util/fault"
)

// onLeader refuses requests that would have to be forwarded again.
func (h *Handler) onLeader(next httpx.HandlerFunc) httpx.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		if !h.Cluster.Leader() {
			return fault.Unavailable("the cluster has another leader now: try again")
		}
		return next(w, r)
	}
}

// forward wraps a handler for this node's volumes: it sends requests for others to their node.
func (h *Handler) forward(next httpx.HandlerFunc) httpx.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		id, err := h.locate(r)
		if err != nil {
			return err
		}
		if id == h.Cluster.NodeID() {
			return next(w, r)
		}
		return h.send(w, r, id, nil)
	}
}

// send forwards a request to another node, and its response to the client. If the node is lost during the
// response, last is appended to it, unless it is nil.
func (h *Handler) send(w http.ResponseWriter, r *http.Request, nodeID string, last []byte) (err error) {
	client, err := h.Cluster.NodeClient(nodeID)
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
			err = fault.Unavailable("node %s cannot be reached: %v", h.Catalog.HostOf(nodeID), failure)
		},
		ErrorLog: slog.NewLogLogger(h.Log.Handler(), slog.LevelDebug),
	}
	httpx.RespondBeforeBody(w)
	proxy.ServeHTTP(w, r)
	return err
}

// rollback returns a volume to a snapshot. In a cluster the leader does that, because it can stop
// tasks.
func (h *Handler) rollback(w http.ResponseWriter, r *http.Request, in volumeapi.RollbackVolume) error {
	nodeID, err := h.locate(r)
	if err != nil {
		return err
	}
	name := httpx.PathVar(r, "name")
	if !h.Catalog.Manages() {
		return writeProgress(w, func(report volumeops.Report) error {
			err := h.Volumes.Rollback(context.WithoutCancel(r.Context()), name, in.Snapshot, in.Force)
			if err == nil {
				report(volumeapi.VolumeProgress{Done: true})
			} else if task := runningTask(h.Catalog.Users(name)); task != "" && errdefs.IsConflict(err) {
				return fault.Conflict("volume %s is in use by task %s, which only a manager can stop: run this command on a manager", name, task)
			}
			return err
		})
	}
	return h.lead(w, r, nodeID, in, func(report volumeops.Report) error {
		return h.Operator.Rollback(r.Context(), name, nodeID, in, report)
	})
}

// runningTask returns the name of a task that runs with a volume, or "".
func runningTask(users []volumeapi.VolumeUser) string {
	for _, u := range users {
		if u.TaskID != "" && u.Running {
			return u.Name
		}
	}
	return ""
}

// move moves a volume to another node.
func (h *Handler) move(w http.ResponseWriter, r *http.Request) error {
	if !h.Catalog.Manages() {
		return fault.Unavailable("only a manager can move volumes: run this command on a manager")
	}
	var in satl.MoveVolume
	if err := httpx.DecodeJSON(w, r, &in); err != nil {
		return err
	}
	from, err := h.locate(r)
	if err != nil {
		return err
	}
	to, err := objects.FindNode(r.Context(), h.Cluster, in.Node)
	if err != nil {
		return err
	}
	in.Node = to.ID
	return h.lead(w, r, from, in, func(report volumeops.Report) error {
		return h.Operator.Move(r.Context(), httpx.PathVar(r, "name"), from, to.ID, report)
	})
}

// lead performs an operation on the leader: here, or by sending the request there. in is its body, and
// nodeID the node of the volume.
func (h *Handler) lead(w http.ResponseWriter, r *http.Request, nodeID string, in any, operate func(volumeops.Report) error) error {
	if h.Cluster.Leader() {
		return writeProgress(w, operate)
	}
	leader := h.Cluster.LeaderID()
	if leader == "" || leader == h.Cluster.NodeID() {
		return fault.Unavailable("the cluster has no leader now: try again")
	}
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	r = r.Clone(r.Context())
	r.URL.RawQuery = url.Values{"node": {nodeID}}.Encode()
	r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	last, err := json.Marshal(volumeapi.VolumeProgress{Error: fmt.Sprintf("node %s, which led the operation, stopped answering: `satl volume ls` shows where the volume is", h.Catalog.HostOf(leader))})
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
	var out *httpx.FlushWriter
	report := func(p volumeapi.VolumeProgress) {
		if out == nil {
			w.Header().Set("Content-Type", "application/json")
			out = httpx.NewFlushWriter(w)
		}
		_ = httpx.EncodeJSON(out, p) // the client may be gone; its context then ends the operation
	}
	err := operate(report)
	if err == nil || out == nil {
		return err
	}
	report(volumeapi.VolumeProgress{Error: fault.Text(err)})
	return nil
}

func serveList(list func(context.Context) ([]volumeapi.Volume, error)) httpx.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		volumes, err := list(r.Context())
		return httpx.Result(w, volumes, err)
	}
}

// locate returns the ID of the node that a request is for.
func (h *Handler) locate(r *http.Request) (string, error) {
	return h.Catalog.Locate(r.Context(), httpx.PathVar(r, "name"), r.URL.Query().Get("node"))
}

// SPDX-License-Identifier: BSD-2-Clause

package volumes

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"

	"github.com/containerd/errdefs"

	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/internal/model/replica"
	"satld/internal/model/volumeapi"
	"satld/internal/store/limits"
	"satld/internal/util/fault"
	"satld/volume"
)

func renderSnapshot(s volume.Snapshot) satl.VolumeSnapshot {
	return satl.VolumeSnapshot{Name: s.Name, Created: s.Created, Schedule: s.Schedule}
}

func (h *Handler) snapshots(w http.ResponseWriter, r *http.Request) error {
	list, err := h.snapshotsOf(r.Context(), httpx.PathVar(r, "name"))
	if err != nil {
		return err
	}
	out := make([]satl.VolumeSnapshot, 0, len(list))
	for _, s := range list {
		out = append(out, renderSnapshot(s))
	}
	return httpx.WriteJSON(w, http.StatusOK, out)
}

func (h *Handler) snapshotsOf(ctx context.Context, name string) ([]volume.Snapshot, error) {
	if _, err := h.Volumes.Get(name); err != nil {
		return nil, err
	}
	all, err := h.Volumes.AllSnapshots(ctx, name)
	return all[name], err
}

func (h *Handler) snapshot(w http.ResponseWriter, r *http.Request, in satl.SnapshotVolume) error {
	taken, err := h.Containers.SnapshotVolume(r.Context(), httpx.PathVar(r, "name"), volume.Snapshot{Name: in.Name})
	if err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusCreated, renderSnapshot(taken))
}

func (h *Handler) removeSnapshot(w http.ResponseWriter, r *http.Request) error {
	return httpx.NoContent(w, h.Volumes.RemoveSnapshot(r.Context(), httpx.PathVar(r, "name"), httpx.PathVar(r, "snapshot")))
}

func (h *Handler) clone(w http.ResponseWriter, r *http.Request, in satl.CloneVolume) error {
	if in.Name == "" {
		return fault.Invalid("clone volume: a name for the new volume is required")
	}
	v, err := h.Containers.CloneVolume(r.Context(), httpx.PathVar(r, "name"), in.Snapshot, volume.Spec{Name: in.Name})
	if err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusCreated, h.announceCopy(r.Context(), v))
}

// export sends the data of a volume, or of the snapshot that the query names.
func (h *Handler) export(w http.ResponseWriter, r *http.Request) error {
	return httpx.SendArchive(w, r, h.Log, func(out io.Writer) error {
		w.Header().Set("Content-Type", "application/x-tar")
		return h.Containers.ExportVolume(r.Context(), httpx.PathVar(r, "name"), r.URL.Query().Get("snapshot"), out)
	})
}

// importArchive creates a volume with the files in the request's body, and the labels and options in
// its query.
func (h *Handler) importArchive(w http.ResponseWriter, r *http.Request) error {
	spec := volume.Spec{Name: httpx.PathVar(r, "name"), Labels: queryMap(r, "label"), Options: queryMap(r, "option")}
	if err := limits.ObjectSpec.Check(volumeSpec, limits.Size(&spec)); err != nil {
		return err
	}
	httpx.RespondBeforeBody(w)
	v, err := h.Volumes.Import(r.Context(), spec, r.Body)
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, tar.ErrHeader) {
		return fault.Invalid("%v", err)
	}
	if errdefs.IsConflict(err) { // a manager may have chosen this node because it has the volume
		return fault.Conflict("node %s: %v", h.Catalog.NodeName, err)
	}
	if err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusCreated, h.announceCopy(r.Context(), v))
}

// announceCopy describes an imported or cloned volume. It first tells the leader about the replicas of such a
// volume, because a deploy may follow at once.
func (h *Handler) announceCopy(ctx context.Context, v volume.Volume) volumeapi.Volume {
	out := h.Catalog.Describe(v)
	if len(replica.MarksIn(v.Labels)) == 0 {
		return out
	}
	if err := h.Cluster.ReportVolumes(ctx); err != nil {
		out.Warnings = append(out.Warnings, fmt.Sprintf("deploy only when this node has reached the leader again, or the service may start without this data: %v", err))
	}
	return out
}

// queryMap returns the parameters name=KEY=VALUE.
func queryMap(r *http.Request, name string) map[string]string {
	out := make(map[string]string)
	for _, pair := range r.URL.Query()[name] {
		key, value, _ := strings.Cut(pair, "=")
		out[key] = value
	}
	return out
}

func (h *Handler) updateSpec(w http.ResponseWriter, r *http.Request, in satl.UpdateVolume) error {
	old, err := h.Volumes.Get(httpx.PathVar(r, "name"))
	if err != nil {
		return err
	}
	size := limits.Size(&volume.Spec{Labels: old.Labels, Options: old.Options})
	next := volume.Spec{Labels: edited(old.Labels, in.RemoveLabels, in.AddLabels), Options: edited(old.Options, nil, in.Options)}
	if err := limits.ObjectSpec.CheckChange(volumeSpec, size, limits.Size(&next)); err != nil {
		return err
	}
	if len(in.Options) > 0 {
		if err := volume.CheckLabels(in.AddLabels, nil); err != nil { // before anything changes
			return err
		}
		if _, err := h.Volumes.UpdateOptions(context.WithoutCancel(r.Context()), httpx.PathVar(r, "name"), in.Options); err != nil {
			return err
		}
	}
	v, err := h.Volumes.UpdateLabels(r.Context(), httpx.PathVar(r, "name"), in.RemoveLabels, in.AddLabels)
	if err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusOK, h.Catalog.Describe(v))
}

// edited returns a copy of m without the keys in remove, and with the entries of add.
func edited(m map[string]string, remove []string, add map[string]string) map[string]string {
	out := make(map[string]string, len(m))
	maps.Copy(out, m)
	for _, key := range remove {
		delete(out, key)
	}
	maps.Copy(out, add)
	return out
}

// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/docker/docker/api/types/container"

	"satld/api/internal/admit"
	"satld/api/internal/httpx"
	"satld/executor"
	"satld/internal/util/fault"
)

// archivePath returns the path that a client asks for.
func archivePath(r *http.Request) (string, error) {
	path := r.URL.Query().Get("path")
	if path == "" {
		return "", fault.Invalid("bad parameter: pathcannot be empty") // as Docker writes it
	}
	return path, nil
}

// setPathStat sets the header that describes a file to `docker cp`.
func setPathStat(w http.ResponseWriter, stat container.PathStat) error {
	data, err := json.Marshal(stat)
	if err != nil {
		return fmt.Errorf("encode description of %s: %w", stat.Name, err)
	}
	w.Header().Set("X-Docker-Container-Path-Stat", base64.StdEncoding.EncodeToString(data))
	return nil
}

func (h *Handler) archiveStat(w http.ResponseWriter, r *http.Request) error {
	path, err := archivePath(r)
	if err != nil {
		return err
	}
	stat, err := h.Containers.StatFile(r.Context(), httpx.PathVar(r, "name"), path)
	if err != nil {
		return err
	}
	return setPathStat(w, stat)
}

// archiveGet serves `docker cp` from a container.
func (h *Handler) archiveGet(w http.ResponseWriter, r *http.Request) error {
	path, err := archivePath(r)
	if err != nil {
		return err
	}
	return httpx.SendArchive(w, r, h.Log, func(out io.Writer) error {
		return h.Containers.CopyFrom(r.Context(), httpx.PathVar(r, "name"), path, func(stat container.PathStat) io.Writer {
			if err := setPathStat(w, stat); err != nil {
				return failingWriter{err}
			}
			w.Header().Set("Content-Type", "application/x-tar")
			return out
		})
	})
}

// failingWriter returns an error for each write.
type failingWriter struct{ err error }

func (w failingWriter) Write([]byte) (int, error) { return 0, w.err }

// archivePut serves `docker cp` to a container.
func (h *Handler) archivePut(w http.ResponseWriter, r *http.Request) error {
	path, err := archivePath(r)
	if err != nil {
		return err
	}
	httpx.RespondBeforeBody(w)
	return h.Containers.CopyTo(r.Context(), httpx.PathVar(r, "name"), path, r.Body, executor.CopyOptions{
		KeepKinds: httpx.QueryBool(r, "noOverwriteDirNonDir"), SetOwner: httpx.QueryBool(r, "copyUIDGID"),
	})
}

// export serves `docker export`.
func (h *Handler) export(w http.ResponseWriter, r *http.Request) error {
	return httpx.SendArchive(w, r, h.Log, func(out io.Writer) error {
		w.Header().Set("Content-Type", "application/octet-stream")
		return h.Containers.Export(r.Context(), httpx.PathVar(r, "name"), out)
	})
}

// changes serves `docker diff`. Without changes the response is null, as in Docker.
func (h *Handler) changes(w http.ResponseWriter, r *http.Request) error {
	changes, err := h.Containers.Changes(r.Context(), httpx.PathVar(r, "name"))
	if err != nil {
		return err
	}
	var out []container.FilesystemChange
	for _, c := range changes {
		out = append(out, container.FilesystemChange{Path: c.Path, Kind: container.ChangeType(c.Kind)})
	}
	return httpx.WriteJSON(w, http.StatusOK, out)
}

// commit serves `docker commit`. The body may hold settings that replace those of the
// container.
func (h *Handler) commit(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	req := executor.CommitRequest{
		Author: q.Get("author"), Comment: q.Get("comment"), Changes: q["changes"], Pause: httpx.QueryBoolDefault(r, "pause", true),
	}
	if q.Get("repo") != "" {
		target, err := admit.RepoTag(q.Get("repo"), q.Get("tag"))
		if err != nil {
			return err
		}
		req.Ref = target
	}
	req.Config = new(container.Config)
	if err := httpx.DecodeOptionalJSON(w, r, req.Config); err != nil {
		return err
	}
	id, err := h.Containers.Commit(r.Context(), q.Get("container"), req)
	if err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusCreated, &container.CommitResponse{ID: id})
}

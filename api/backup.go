// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"archive/tar"
	"bytes"
	"io"
	"net/http"
	"strconv"
	"time"

	"satld/api/satl"
)

// backupHandler serves an archive of the whole cluster. It sends Content-Length, so
// that a client notices a truncated archive.
type backupHandler struct {
	cluster interface {
		Backup(w io.Writer, passphrase string, now time.Time) error
	}
	access clusterAccess
}

func (h *backupHandler) routes(r routes) {
	r.managersOnly().whileLoading().post("/satl/v1/swarm/backup", h.backup) // it needs no leader
	r.managersOnly().whileLoading().get("/satl/v1/swarm/backup", h.backup)
}

func (h *backupHandler) backup(w http.ResponseWriter, r *http.Request) error {
	var in satl.BackupRequest
	if err := decodeOptionalJSON(w, r, &in); err != nil {
		return err
	}
	if err := h.access.wait(r.Context(), storeLoaded); err != nil {
		return err
	}
	var archive bytes.Buffer
	if err := h.cluster.Backup(&archive, in.Passphrase, time.Now()); err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	if _, err := tar.NewReader(bytes.NewReader(archive.Bytes())).Next(); err == nil {
		w.Header().Set("Content-Type", "application/x-tar")
		w.Header().Set(satl.WarningHeader, "the backup is not encrypted, and contains the cluster's secrets and keys: use a passphrase (--passphrase-file) or autolock")
	}
	w.Header().Set("Content-Length", strconv.Itoa(archive.Len()))
	_, err := archive.WriteTo(w)
	return err
}

// SPDX-License-Identifier: BSD-2-Clause

package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"

	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/api/types/volume"

	"satld/api/satl"
	"satld/internal/model/volumeapi"
)

// importVolume creates a volume on satld with the files of an archive. If it fails, satld has no volume.
func (i *Importer) importVolume(ctx context.Context, v *volume.Volume, archive io.Reader) error {
	query := url.Values{"label": {importedLabel + "=" + cmp.Or(i.src.Info.Swarm.NodeID, i.src.Info.ID)}}
	if len(i.usersOf(v.Name)) > 0 {
		query.Add("label", pendingLabel+"=true")
	}
	for name, value := range volumeLabels(v) {
		if name != importedLabel && name != pendingLabel {
			query.Add("label", name+"="+value)
		}
	}
	for name, value := range v.Options {
		query.Add("option", name+"="+value)
	}
	return i.Satld(ctx, http.MethodPost, "/volumes/"+url.PathEscape(v.Name)+"/import?"+query.Encode(), archive, nil)
}

// confirmVolumes marks the imported volumes that a service on satld uses: they are never replaced.
func (i *Importer) confirmVolumes(ctx context.Context, services ...swarm.ServiceSpec) error {
	var volumes []volumeapi.Volume
	if err := i.Satld(ctx, http.MethodGet, "/volumes", nil, &volumes); err != nil {
		return err
	}
	for _, v := range volumes {
		used := slices.ContainsFunc(services, func(s swarm.ServiceSpec) bool { return len(volumesOf(s, []string{v.Name})) > 0 })
		if v.Labels[pendingLabel] == "" || !used {
			continue
		}
		if err := i.Satld(ctx, http.MethodPost, "/volumes/"+url.PathEscape(v.Name)+"/update", satl.UpdateVolume{RemoveLabels: []string{pendingLabel}}, nil); err != nil {
			return fmt.Errorf("volume %s: %w", v.Name, err)
		}
	}
	return nil
}

// endOfArchive is the number of zero bytes at the end of a tar archive.
const endOfArchive = 1024

// completeArchive reads a tar archive, and fails at its end if that is missing. A daemon that stops in the
// middle of a volume may end its response as if it were complete.
type completeArchive struct {
	r     io.Reader
	zeros int // at the end of what was read
}

// Read implements io.Reader.
func (a *completeArchive) Read(p []byte) (int, error) {
	n, err := a.r.Read(p)
	zeros := 0
	for zeros < min(n, endOfArchive) && p[n-1-zeros] == 0 {
		zeros++
	}
	if zeros == n { // all of them
		zeros += a.zeros
	}
	a.zeros = zeros
	if errors.Is(err, io.EOF) && a.zeros < endOfArchive {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

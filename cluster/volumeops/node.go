// SPDX-License-Identifier: BSD-2-Clause

package volumeops

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"satld/cluster/nodeapi"
	"satld/internal/model/volumeapi"
)

// node reaches the Handler of a node.
type node struct{ nodeapi.Node }

// users returns the containers that have a volume.
func (n node) users(ctx context.Context, name string) (users []volumeapi.VolumeUser, err error) {
	return users, n.Ask(ctx, http.MethodGet, pathUsers, url.Values{"volume": {name}}, nil, &users)
}

// prepareRollback returns when the tasks can be stopped for a rollback. The caller must call release when
// they may start again.
func (n node) prepareRollback(ctx context.Context, name, snapshot string) (release func(), err error) {
	resp, err := n.Do(ctx, http.MethodPost, pathPrepare, url.Values{"volume": {name}, "snapshot": {snapshot}}, nil)
	if err != nil {
		return nil, err
	}
	return func() { resp.Body.Close() }, nil
}

func (n node) rollback(ctx context.Context, name string, to volumeapi.RollbackVolume) error {
	return n.Ask(ctx, http.MethodPost, pathRollback, url.Values{"volume": {name}}, to, nil)
}

// formats returns the formats that the node can receive, and an error if it cannot take the volume.
func (n node) formats(ctx context.Context, name string) (formats []string, err error) {
	return formats, n.Ask(ctx, http.MethodGet, pathFormats, url.Values{"volume": {name}}, nil, &formats)
}

// getImage makes the node get the image of a task.
func (n node) getImage(ctx context.Context, img taskImage) error {
	return n.Ask(ctx, http.MethodPost, pathImage, nil, img, nil)
}

func (n node) depart(ctx context.Context, name, moveID string) error {
	return n.Ask(ctx, http.MethodPost, pathDepart, url.Values{"volume": {name}, "move": {moveID}}, nil, nil)
}

// send returns the data of a pass, which the caller must close.
func (n node) send(ctx context.Context, name, moveID string, formats []string, received int) (io.ReadCloser, error) {
	return n.Stream(ctx, http.MethodPost, pathSend, url.Values{
		"volume": {name}, "move": {moveID}, "format": formats, "received": {strconv.Itoa(received)},
	})
}

func (n node) receive(ctx context.Context, name, moveID string, data io.Reader) error {
	resp, err := n.Do(ctx, http.MethodPost, pathReceive, url.Values{"volume": {name}, "move": {moveID}}, data)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

// reportInterval is how often a copy reports its progress.
const reportInterval = time.Second

// countInto returns a function that adds what a pass reads to total, and reports it.
func countInto(total *int64, report func(total int64)) func(n int) {
	var reported time.Time
	return func(n int) {
		*total += int64(n)
		if now := time.Now(); now.Sub(reported) >= reportInterval {
			reported = now
			report(*total)
		}
	}
}

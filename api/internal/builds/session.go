// SPDX-License-Identifier: BSD-2-Clause

package builds

import (
	"context"
	"io"
	"net/http"
	"sync"
	"time"

	buildtypes "github.com/docker/docker/api/types/build"

	"satld/api/internal/httpx"
	"satld/build"
	"satld/build/request"
	"satld/internal/util/fault"
)

// The BuildKit client in docker 18.09 to 20.10 sends a context that is an archive in a request of its own. The build
// names uploadRequest as its context, and the other request has the build's ID after uploadPrefix.
const (
	uploadRequest = "upload-request"
	uploadPrefix  = uploadRequest + ":"
)

// uploadTimeout is how long one of the two requests waits for the other.
const uploadTimeout = 30 * time.Second

// buildInSession serves the BuildKit client in docker 18.09 to 20.10.
func (h *Handler) buildInSession(ctx context.Context, out *httpx.Progress, r *http.Request, o request.Options) error {
	q := r.URL.Query()
	var outputs []build.Output
	if err := queryJSON(q, "outputs", &outputs); err != nil {
		return err
	}
	var archive io.ReadCloser
	if q.Get("remote") == uploadRequest {
		var err error
		if archive, err = h.uploads.take(ctx, q.Get("buildid")); err != nil {
			return err
		}
		defer archive.Close()
	}
	id, err := h.Builder.BuildInSession(ctx, q.Get("session"), archive, o, outputs, func(report []byte) error {
		out.Aux("moby.buildkit.trace", report)
		return ctx.Err()
	})
	if err == nil && id != "" {
		out.Aux("moby.image.id", buildtypes.Result{ID: id})
		if httpx.QueryBool(r, "q") {
			out.Text(id + "\n")
		}
	}
	return end(out, err)
}

// uploads passes archives from the requests that bring them to the builds. The zero value is ready to use.
type uploads struct {
	byBuild sync.Map // chan *uploadedArchive by the build's ID
}

func (u *uploads) of(buildID string) chan *uploadedArchive {
	c, _ := u.byBuild.LoadOrStore(buildID, make(chan *uploadedArchive))
	return c.(chan *uploadedArchive)
}

// give waits until a build has read the archive, or has ended without it.
func (u *uploads) give(ctx context.Context, buildID string, body io.ReadCloser) error {
	defer u.byBuild.Delete(buildID)
	inUse, closed := context.WithCancel(ctx)
	defer closed()
	select {
	case u.of(buildID) <- &uploadedArchive{body, closed}:
		<-inUse.Done()
		return nil
	case <-time.After(uploadTimeout):
		return fault.NotFound("no build with ID %s", buildID)
	case <-ctx.Done():
		return nil // the client is gone
	}
}

// take returns the archive for a build. The caller closes it.
func (u *uploads) take(ctx context.Context, buildID string) (io.ReadCloser, error) {
	select {
	case archive := <-u.of(buildID):
		return archive, nil
	case <-time.After(uploadTimeout):
		return nil, fault.Invalid("the client has not sent the context of build %s", buildID)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// uploadedArchive tells its request when it is closed.
type uploadedArchive struct {
	io.ReadCloser
	closed context.CancelFunc
}

func (a *uploadedArchive) Close() error {
	a.closed()
	return a.ReadCloser.Close()
}

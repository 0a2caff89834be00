// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"io"
	"net/http"

	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/events"

	"satld/image"
)

// importRoot creates an image from the root file system in the request body.
func (h *imageHandler) importRoot(w http.ResponseWriter, r *http.Request, platform string) error {
	q := r.URL.Query()
	if q.Get("fromSrc") != "-" {
		return errNotSupported("importing from a URL is not supported: fetch it and send it as the body (fromSrc=-)")
	}
	ref := ""
	if q.Get("repo") != "" {
		target, err := repoTag(q.Get("repo"), q.Get("tag"))
		if err != nil {
			return err
		}
		ref = reference.FamiliarString(target)
	}
	message := q.Get("message")
	if message == "" {
		message = "Imported from -"
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	out := newProgressStream(w, cancel)
	img, err := h.images.Import(ctx, r.Body, ref, platform, message, q["changes"])
	if err != nil {
		return out.end(err)
	}
	h.publish(events.ActionImport, img.ID, img.ID, img.Config.Config.Labels)
	out.status("", img.ID)
	return out.end(nil)
}

// load serves `docker load`.
func (h *imageHandler) load(w http.ResponseWriter, r *http.Request) error {
	chosen, err := imagePlatform.read(r)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	out := newProgressStream(w, cancel)
	var progress image.Progress
	if !queryBoolDefault(r, "quiet", true) {
		progress = out.progress
	}
	images, err := h.loadChosen(ctx, r.Body, chosen, progress)
	for _, img := range images {
		h.publish(events.ActionLoad, img.ID, img.ID, img.Config.Config.Labels)
		for _, tag := range img.RepoTags {
			out.text("Loaded image: " + tag + "\n")
		}
		if len(img.RepoTags) == 0 {
			out.text("Loaded image ID: " + img.ID + "\n")
		}
	}
	if err == nil && len(images) == 0 {
		err = errInvalid("the archive contains no images")
	}
	if err != nil {
		return out.fail(err) // with status 200, as in Docker: clients read errors from the stream
	}
	return out.end(nil)
}

// save serves `docker save`, with one name in the path or several in the query.
func (h *imageHandler) save(w http.ResponseWriter, r *http.Request) error {
	names := r.URL.Query()["names"]
	if name := pathVar(r, "name"); name != "" {
		names = []string{name}
	}
	if len(names) == 0 {
		return errInvalid("no images specified")
	}
	for _, name := range names {
		if _, err := h.findChosen(r, imagePlatform, name); err != nil {
			return err
		}
	}
	w.Header().Set("Content-Type", "application/x-tar")
	out := &countedWriter{to: w}
	if err := h.images.Save(r.Context(), names, out); err != nil {
		if out.n == 0 {
			w.Header().Del("Content-Type")
			return err
		}
		if r.Context().Err() == nil {
			h.log.Error("image save aborted", "images", names, "err", err)
		}
		// Abort the connection, so that the archive does not look complete.
		panic(http.ErrAbortHandler)
	}
	for _, name := range names {
		if img, err := h.images.Get(name); err == nil {
			h.publish(events.ActionSave, img.ID, img.ID, img.Config.Config.Labels)
		}
	}
	return nil
}

// countedWriter counts the bytes written.
type countedWriter struct {
	to io.Writer
	n  int64
}

func (c *countedWriter) Write(p []byte) (int, error) {
	n, err := c.to.Write(p)
	c.n += int64(n)
	return n, err
}

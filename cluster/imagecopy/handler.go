// SPDX-License-Identifier: BSD-2-Clause

package imagecopy

import (
	"context"
	"encoding/json"
	"io"
	"net/http"

	"satld/cluster/nodeapi"
	"satld/image"
)

// The paths of a Handler. Leaders of other versions use them too.
const (
	Prefix      = "/imagecopy/"
	pathConfig  = Prefix + "config"
	pathMissing = Prefix + "missing"
	pathSend    = Prefix + "send"
	pathReceive = Prefix + "receive"
	// pathManifests returns an image's manifests, or with POST stores them.
	pathManifests = Prefix + "manifests"
)

// Images has the images of a node. *image.Store implements it.
type Images interface {
	RawConfig(ref string) ([]byte, error)
	Missing(rawConfig []byte) (layers []string, err error)
	Send(ctx context.Context, ref string, layers []string, w io.Writer) error
	Receive(ctx context.Context, ref, id string, r io.Reader) (image.Image, error)
	// Manifests and KeepManifests pass on a registry's manifests of an image.
	Manifests(ref string) (image.Manifests, error)
	KeepManifests(ref string, m image.Manifests) error
}

// Handler lets the leader copy images from and to this node. Only managers may reach it.
type Handler struct{ Images Images }

// ServeHTTP implements http.Handler.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	var out any
	var err error
	switch r.URL.Path {
	case pathConfig:
		out, err = h.Images.RawConfig(q.Get("image"))
	case pathMissing:
		var config []byte
		if err = json.NewDecoder(r.Body).Decode(&config); err == nil {
			out, err = h.Images.Missing(config)
		}
	case pathSend:
		nodeapi.WriteStream(w, func(to io.Writer) error { return h.Images.Send(r.Context(), q.Get("image"), q["layer"], to) })
		return
	case pathReceive:
		_, err = h.Images.Receive(r.Context(), q.Get("image"), q.Get("id"), r.Body)
	case pathManifests:
		out, err = h.manifests(r)
	default:
		err = nodeapi.ErrTooOld
	}
	nodeapi.Write(w, out, err)
}

func (h *Handler) manifests(r *http.Request) (m image.Manifests, err error) {
	ref := r.URL.Query().Get("image")
	if r.Method == http.MethodGet {
		return h.Images.Manifests(ref)
	}
	if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
		return nil, err
	}
	return nil, h.Images.KeepManifests(ref, m)
}

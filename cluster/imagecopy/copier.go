// SPDX-License-Identifier: BSD-2-Clause

// Package imagecopy copies images between nodes. A Copier does that on the leader, because only managers
// can ask nodes for data. It reaches the images of each node through a Handler there.
package imagecopy

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/moby/swarmkit/v2/api"
	"github.com/opencontainers/go-digest"
	"golang.org/x/sync/errgroup"

	"satld/cluster/nodeapi"
	"satld/cluster/objects"
	"satld/image"
	"satld/swarmspec"
)

const (
	// copiesAtOnce limits how many images pass through the leader at a time. More would delay its other
	// traffic, and would not arrive earlier.
	copiesAtOnce = 4
	// askedAtOnce is how many nodes are asked for an image at a time.
	askedAtOnce = 8
	// askTimeout limits how long a node may take to say whether it has an image.
	askTimeout = 5 * time.Second
	// stallTimeout ends a copy without any progress, which would keep others waiting. The receiver may need
	// some time after the last data to write everything to its disk.
	stallTimeout = 5 * time.Minute
)

// Copier copies images on the leader.
type Copier struct {
	cluster nodeapi.Cluster
	log     *slog.Logger
	slots   chan struct{} // one for each copy
	stall   time.Duration // see stallTimeout
}

// New returns a Copier.
func New(cluster nodeapi.Cluster, log *slog.Logger) *Copier {
	return &Copier{cluster, log, make(chan struct{}, copiesAtOnce), stallTimeout}
}

// Copy copies an image to a node from another one that has it. ref is a name with a digest, which is either
// the image's ID or what a registry has under that name. The error is ErrNotFound if no node has the image,
// and ErrUnavailable if another attempt may succeed.
func (c *Copier) Copy(ctx context.Context, nodeID, ref string) error {
	named, err := reference.ParseNormalizedNamed(ref)
	if err != nil {
		return errdefs.ErrInvalidArgument.WithMessage(err.Error())
	}
	digested, ok := named.(reference.Canonical)
	if !ok {
		return errdefs.ErrInvalidArgument.WithMessage("only images with a digest are copied between nodes, not " + ref)
	}
	target, err := nodeapi.Find(c.cluster, nodeID)
	if err != nil {
		return err
	}
	without := []string{nodeID} // nodes that cannot send it
	var failed error
	for {
		source, err := c.find(ctx, ref, digested.Digest().String(), without)
		if err != nil {
			return cmp.Or(failed, err)
		}
		sent, err := c.copy(ctx, source, target, ref)
		if sent || ctx.Err() != nil {
			return err
		}
		c.log.Warn("cannot copy image", "image", ref, "from", source.Host(), "to", target.Host(), "err", err)
		without, failed = append(without, source.ID), err
	}
}

// copy copies an image when fewer than copiesAtOnce others are being copied. sent is false if another node
// should send it instead.
func (c *Copier) copy(ctx context.Context, source holder, target nodeapi.Node, ref string) (sent bool, err error) {
	select {
	case c.slots <- struct{}{}:
		defer func() { <-c.slots }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	began := time.Now()
	size, sent, err := source.copyTo(ctx, target, ref, c.stall)
	if err != nil {
		return sent, fmt.Errorf("copy image from node %s: %w", source.Host(), err)
	}
	if source.manifests != nil { // so that the target can pass the image on
		err := target.Ask(ctx, http.MethodPost, pathManifests, url.Values{"image": {ref}}, source.manifests, nil)
		if err != nil {
			c.log.Warn("cannot copy manifests of image", "image", ref, "to", target.Host(), "err", err)
		}
	}
	c.log.Info("copied image", "image", ref, "from", source.Host(), "to", target.Host(), "bytes", size, "took", time.Since(began).String())
	return true, nil
}

// holder is a node that has an image.
type holder struct {
	nodeapi.Node
	config []byte
	id     string // of the image: the digest of config
	// manifests show that the registry's digest stands for id. Without such a proof they are nil, and unproven says why.
	manifests image.Manifests
	unproven  error
}

// copyTo copies the image to a node and returns how many bytes were sent. sent is false if the error is this
// node's: it stopped sending, or sent something else.
func (h holder) copyTo(ctx context.Context, target nodeapi.Node, ref string, stall time.Duration) (size int64, sent bool, err error) {
	var missing []string
	if err := target.Ask(ctx, http.MethodPost, pathMissing, nil, h.config, &missing); err != nil {
		return 0, true, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil) // ends the sender if the receiver has failed
	stalled := errdefs.ErrUnavailable.WithMessage(fmt.Sprintf("nothing was sent or received for %v", stall))
	timer := time.AfterFunc(stall, func() { cancel(stalled) })
	defer timer.Stop()
	defer func() {
		if err != nil && context.Cause(ctx) == stalled {
			sent, err = false, stalled
		}
	}()
	data, err := h.Stream(ctx, http.MethodGet, pathSend, url.Values{"image": {h.id}, "layer": missing})
	if err != nil {
		return 0, false, err
	}
	defer data.Close()
	relay := &nodeapi.Relay{From: data, Count: func(n int) {
		size += int64(n)
		timer.Reset(stall)
	}}
	resp, err := target.Do(ctx, http.MethodPost, pathReceive, url.Values{"image": {ref}, "id": {h.id}}, relay)
	if readErr := relay.End(); err != nil {
		return size, readErr == nil && !errdefs.IsInvalidArgument(err), cmp.Or(readErr, err)
	}
	return size, true, resp.Body.Close()
}

// find returns a node that has an image and is not among except.
//
// Everything that a node sends is verified against the image's ID. That a registry's digest means this ID
// is verified by the manifests. Only managers are trusted without them.
func (c *Copier) find(ctx context.Context, ref, wanted string, except []string) (found holder, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var mu sync.Mutex
	var without, failed []string
	group := errgroup.Group{}
	group.SetLimit(askedAtOnce)
	for _, n := range c.others(except) {
		group.Go(func() error {
			h, err := c.ask(ctx, n.ID, ref, wanted)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case ctx.Err() != nil:
			case n.Status.State == api.NodeStatus_DOWN:
				without = append(without, swarmspec.NodeName(n)+" (down)")
			case err == nil && (h.unproven == nil || n.Role == api.NodeRoleManager):
				found = h
				cancel()
			case err == nil:
				without = append(without, fmt.Sprintf("%s (a worker whose copy cannot be verified: %v)", h.Host(), h.unproven))
			case errdefs.IsNotFound(err):
				without = append(without, swarmspec.NodeName(n))
			default:
				failed = append(failed, err.Error())
			}
			return nil
		})
	}
	_ = group.Wait() // the functions return no errors
	slices.Sort(without)
	slices.Sort(failed)
	switch {
	case found.Node.Node != nil:
		return found, nil
	case ctx.Err() != nil:
		return found, ctx.Err()
	case len(failed) > 0:
		return found, errdefs.ErrUnavailable.WithMessage("no node that answers has the image: " + strings.Join(append(failed, without...), ", "))
	case len(without) > 0:
		return found, errdefs.ErrNotFound.WithMessage("no other node has the image: asked " + strings.Join(without, ", "))
	}
	return found, errdefs.ErrNotFound.WithMessage("the cluster has no other node")
}

// others returns all nodes but some, managers first: images are built there.
func (c *Copier) others(except []string) []*api.Node {
	nodes := slices.DeleteFunc(objects.Nodes(c.cluster), func(n *api.Node) bool { return slices.Contains(except, n.ID) })
	slices.SortFunc(nodes, func(a, b *api.Node) int { return cmp.Or(-cmp.Compare(a.Role, b.Role), cmp.Compare(a.ID, b.ID)) })
	return nodes
}

// ask asks a node for the config of an image, and for its manifests unless the wanted digest is its ID.
func (c *Copier) ask(ctx context.Context, nodeID, ref, wanted string) (h holder, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if h.Node, err = nodeapi.Find(c.cluster, nodeID); err != nil {
		return h, err
	}
	err = h.Ask(ctx, http.MethodGet, pathConfig, url.Values{"image": {ref}}, nil, &h.config)
	h.id = digest.FromBytes(h.config).String()
	if err != nil || h.id == wanted {
		return h, err
	}
	var m image.Manifests
	if h.unproven = h.Ask(ctx, http.MethodGet, pathManifests, url.Values{"image": {ref}}, nil, &m); h.unproven == nil {
		h.unproven = m.Verify(wanted, h.id)
	}
	if h.unproven == nil {
		h.manifests = m
	}
	return h, nil
}

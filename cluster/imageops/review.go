// SPDX-License-Identifier: BSD-2-Clause

package imageops

import (
	"context"
	"slices"
	"strings"
	"time"

	"satld/cluster"
	"satld/image"
	"satld/internal/host/imageuse"
)

// Review finds out how much the cluster needs each image of this node, and records that in the Ledger. It
// fails on a locked manager, and on a worker without a leader.
func (o *Remover) Review(ctx context.Context) (imageuse.Review, error) {
	asked, list := time.Now(), o.Images.List()
	needs, stale, err := o.needs(ctx, list)
	if err != nil {
		return imageuse.Review{}, err
	}
	r := imageuse.Review{Asked: asked, Cluster: needs.Cluster, Retires: needs.Retires, Stale: stale, Images: map[string]imageuse.Need{}}
	for _, img := range list {
		r.Images[img.ID] = imageuse.Unneeded
	}
	for ref, need := range needs.Refs {
		img, err := o.Images.Get(ref)
		if err != nil {
			continue // it is on other nodes only
		}
		if need == imageuse.Listed && img.FromRegistry(ref) && !strings.HasSuffix(ref, img.ID) {
			need = imageuse.Pullable
		}
		r.Images[img.ID] = max(r.Images[img.ID], need)
	}
	o.Ledger.Record(r)
	return r, nil
}

// needs asks the leader. If that fails, a manager reads its own store, which may be stale.
func (o *Remover) needs(ctx context.Context, list []image.Image) (needs imageuse.Needs, stale bool, err error) {
	node := o.Gate.Cluster
	if node.Locked() {
		return needs, false, cluster.ErrLocked
	}
	if !node.Active() || len(list) == 0 {
		return needs, false, nil
	}
	if needs, err = o.askLeader(ctx, list); err == nil || !node.Manager() {
		return needs, false, err
	}
	if err := o.Gate.Loaded(ctx); err != nil {
		return needs, false, err
	}
	required := cluster.ServiceImages(o.Cluster.Store())
	return imageuse.Read(o.Cluster.Store(), required), true, nil
}

func (o *Remover) askLeader(ctx context.Context, list []image.Image) (imageuse.Needs, error) {
	ctx, cancel := context.WithTimeout(ctx, o.Gate.LeaderTimeout)
	defer cancel()
	// A manager that has just started may lead before it has applied its log.
	if err := o.Gate.Cluster.Ready(ctx); err != nil {
		return imageuse.Needs{}, err
	}
	var names []string
	for _, img := range list {
		names = append(append(names, img.ID), img.RepoTags...)
		for _, ref := range img.RepoDigests {
			_, digest, _ := strings.Cut(ref, "@")
			names = append(names, digest)
		}
	}
	return o.Cluster.AskImageNeeds(ctx, names)
}

// prunable returns the IDs of the images that no service needs to scale up or to roll back.
func (o *Remover) prunable(ctx context.Context) map[string]bool {
	_, err := o.Review(ctx)
	if err != nil {
		o.Log.Warn("cannot ask which images services need; using the last answer", "err", err)
	}
	ids := map[string]bool{}
	for _, img := range o.Images.List() {
		ids[img.ID] = o.Ledger.Get(img.ID).Prunable(pullable(img), err == nil)
	}
	return ids
}

// pullable reports whether a registry has an image, under each of its tags.
func pullable(img image.Image) bool {
	ownTag := slices.ContainsFunc(img.RepoTags, func(tag string) bool { return !img.FromRegistry(tag) })
	return !ownTag && slices.ContainsFunc(img.RepoDigests, img.FromRegistry)
}

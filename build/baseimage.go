// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/containerd/containerd/v2/core/leases"
	"github.com/containerd/errdefs"
	"github.com/containerd/platforms"
	"github.com/distribution/reference"
	dockerevents "github.com/docker/docker/api/types/events"
	"github.com/moby/buildkit/cache"
	"github.com/moby/buildkit/client/llb/sourceresolver"
	"github.com/moby/buildkit/session"
	"github.com/moby/buildkit/session/auth"
	"github.com/moby/buildkit/snapshot"
	"github.com/moby/buildkit/solver"
	"github.com/moby/buildkit/solver/pb"
	"github.com/moby/buildkit/source"
	"github.com/moby/buildkit/source/containerimage"
	srctypes "github.com/moby/buildkit/source/types"
	"github.com/moby/buildkit/util/leaseutil"
	"github.com/moby/buildkit/util/progress"
	"github.com/moby/buildkit/util/resolver"
	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/identity"
	ocispecs "github.com/opencontainers/image-spec/specs-go/v1"

	"satld/build/layers"
	"satld/image"
	"satld/internal/model/credentials"
	"satld/internal/model/events"
)

// find returns a base image, after a pull if the node does not have it or the build asks for the
// newest.
func (w *worker) find(ctx context.Context, id *containerimage.ImageIdentifier, sessions *session.Manager, g session.Group) (image.Image, error) {
	name, platform := id.Reference.String(), ""
	// BuildKit names the node's first platform if the build names none. Then the image may also be for
	// another that runs here: on FreeBSD many exist only for Linux.
	if id.Platform != nil && platforms.Format(*id.Platform) != platforms.Format(image.Platforms()[0]) {
		platform = platforms.Format(*id.Platform)
	}
	if id.ResolveMode != resolver.ResolveModeForcePull {
		w.images.BuildRoots().ClaimBase(name)
		img, err := w.images.Get(name)
		if err == nil && img.Config.Architecture != "" { // images made by hand often have none
			err = img.CheckPlatform(name, platform)
		}
		if other := err == nil && platform == "" && !img.Native(); !other && !errdefs.IsNotFound(err) {
			return img, err
		}
	}
	named, err := reference.ParseNormalizedNamed(name)
	if err != nil {
		return image.Image{}, err
	}
	done := progress.OneOff(ctx, "pulling "+name)
	parts, _, _ := progress.NewFromContext(ctx)
	defer parts.Close()
	img, err := w.images.Pull(ctx, name, platform, clientLogin(ctx, named, sessions, g), layerProgress(parts))
	if err == nil {
		w.events.Publish(events.Image(dockerevents.ActionPull, reference.FamiliarString(named), reference.FamiliarName(named), img.Config.Config.Labels))
	}
	return img, done(err)
}

// layerProgress returns an image.Progress that reports each layer of a pull as a part of the step.
func layerProgress(out progress.Writer) image.Progress {
	layers := map[string]progress.Status{}
	return func(status, id string, current, total int64) {
		layer, now := layers[id], time.Now()
		switch {
		case status == "Downloading":
			layer.Started, layer.Current, layer.Total = cmp.Or(layer.Started, &now), int(current), int(total)
		case status == "Pull complete" && layer.Started != nil:
			layer.Completed = &now
		default:
			return
		}
		layers[id] = layer
		_ = out.Write("layer "+id, layer) // fails only after the end of the step
	}
}

// registryHost returns the name under which BuildKit asks clients for the credentials of an image's registry.
func registryHost(named reference.Named) string {
	if host := reference.Domain(named); host != "docker.io" {
		return host
	}
	return "registry-1.docker.io"
}

// clientLogin returns the credentials that a client has for the registry of an image.
func clientLogin(ctx context.Context, named reference.Named, sessions *session.Manager, g session.Group) credentials.Registry {
	_, user, secret, err := auth.CredentialsFunc(ctx, sessions, g)(registryHost(named))
	switch {
	case err != nil: // the registry may not need any
		return credentials.Registry{}
	case user == "":
		return credentials.Registry{IdentityToken: secret}
	}
	return credentials.Registry{Username: user, Password: secret}
}

// resolveImage returns the config of a base image.
func (w *worker) resolveImage(ctx context.Context, op *pb.SourceOp, id *containerimage.ImageIdentifier, sessions *session.Manager, g session.Group) (*sourceresolver.MetaResponse, error) {
	img, err := w.find(ctx, id, sessions, g)
	if err != nil {
		return nil, err
	}
	config, err := w.images.RawConfig(img.ID)
	if err != nil {
		return nil, err
	}
	return &sourceresolver.MetaResponse{Op: op, Image: &sourceresolver.ResolveImageResponse{Digest: digest.Digest(img.ID), Config: config}}, nil
}

// osOf returns the operating system of the base image that is below the result of an operation, or "". A build
// that names no platform may use an image for another system than the frontend expects.
func (w *worker) osOf(v solver.Vertex) string {
	op, _ := v.Sys().(*pb.Op)
	base := 0 // what a copy adds to, or if that is empty, what it copies
	switch o := op.GetOp().(type) {
	case *pb.Op_Source:
		if ref, ok := strings.CutPrefix(o.Source.Identifier, srctypes.DockerImageScheme+"://"); ok {
			if img, err := w.images.Get(ref); err == nil { // the frontend has just looked it up
				return img.Config.OS
			}
		}
		return ""
	case *pb.Op_Exec:
		for _, m := range o.Exec.Mounts {
			if m.Dest == pb.RootMount {
				base = int(m.Input)
			}
		}
	}
	if base < 0 || base >= len(v.Inputs()) {
		return ""
	}
	return w.osOf(v.Inputs()[base].Vertex)
}

// baseSource provides the files of base images from the image store.
type baseSource struct {
	*containerimage.Source
	w *worker
}

// Resolve implements source.Source.
func (s *baseSource) Resolve(_ context.Context, id source.Identifier, sessions *session.Manager, _ solver.Vertex) (source.SourceInstance, error) {
	ref, ok := id.(*containerimage.ImageIdentifier)
	if !ok {
		return nil, fmt.Errorf("%v is not an image", id)
	}
	return &baseImage{w: s.w, id: ref, sessions: sessions}, nil
}

// baseImage is the image that one FROM names.
type baseImage struct {
	w        *worker
	id       *containerimage.ImageIdentifier
	sessions *session.Manager
	img      image.Image // once it is found
}

// CacheKey implements source.SourceInstance.
func (b *baseImage) CacheKey(ctx context.Context, job solver.JobContext, _ int) (key, pin string, o solver.CacheOpts, done bool, err error) {
	if b.img.ID == "" {
		b.img, err = b.w.find(ctx, b.id, b.sessions, sessionsOf(job))
	}
	return b.img.ID, b.img.ID, nil, true, err
}

// baseLease is how long a snapshot stays before the cache has a record of it.
const baseLease = 5 * time.Minute

// Snapshot implements source.SourceInstance. All layers of the image are one snapshot, because none of
// them has to be unpacked.
func (b *baseImage) Snapshot(ctx context.Context, job solver.JobContext) (cache.ImmutableRef, error) {
	if _, _, _, _, err := b.CacheKey(ctx, job, 0); err != nil {
		return nil, err
	}
	var ids []digest.Digest
	var stack []string
	for _, h := range b.img.Config.RootFS.DiffIDs {
		ids, stack = append(ids, digest.Digest(h.String())), append(stack, h.String())
	}
	if len(ids) == 0 {
		return nil, nil
	}
	chain := identity.ChainID(ids)
	ctx, done, err := leaseutil.WithLease(ctx, b.w.LeaseManager(), leases.WithExpiration(baseLease), leaseutil.MakeTemporary)
	if err != nil {
		return nil, err
	}
	defer func() { _ = done(context.WithoutCancel(ctx)) }() // it expires
	if err := layers.AddStack(ctx, b.w.Snapshotter, snapshot.LayerSnapshotID(chain), stack); err != nil {
		return nil, fmt.Errorf("base image %s: %w", b.id.Reference, err)
	}
	// Without a digest the cache also finds the record after a restart.
	desc := ocispecs.Descriptor{Annotations: map[string]string{"containerd.io/uncompressed": chain.String()}}
	return b.w.CacheMgr.GetByBlob(ctx, desc, nil, cache.WithDescription("base image "+cmp.Or(b.id.Reference.String(), b.img.ID)))
}

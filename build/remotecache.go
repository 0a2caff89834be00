// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"context"
	"errors"
	"net/http"

	"github.com/containerd/containerd/v2/core/remotes/docker"
	"github.com/moby/buildkit/cache"
	cacheconfig "github.com/moby/buildkit/cache/config"
	"github.com/moby/buildkit/session"
	"github.com/moby/buildkit/solver"
	"github.com/opencontainers/go-digest"
	ocispecs "github.com/opencontainers/image-spec/specs-go/v1"

	"satld/build/layers"
	"satld/internal/host/registries"
	"satld/internal/model/credentials"
)

// GetRemotes replaces that of a result, for the cache in an image. Otherwise, BuildKit would pack the layers
// again. Without create, it only returns layers that exist: BuildKit's history asks for those of each result,
// also of the context.
func (w *worker) GetRemotes(ctx context.Context, ref cache.ImmutableRef, create bool, _ cacheconfig.RefConfig, _ bool, _ session.Group) ([]*solver.Remote, error) {
	if ref == nil {
		return nil, nil
	}
	var stack []string
	var err error
	if create {
		stack, err = w.stack(ctx, ref)
	} else {
		stack, err = layers.Stack(ctx, w.Snapshotter, ref.GetString("cache.snapshot"))
	}
	if err != nil {
		return nil, err
	}
	remote := &solver.Remote{}
	for _, id := range stack {
		remote.Descriptors = append(remote.Descriptors, ocispecs.Descriptor{MediaType: ocispecs.MediaTypeImageLayer, Digest: digest.Digest(id), Size: -1})
	}
	return []*solver.Remote{remote}, nil
}

// stack returns the layers of a result, lowest first.
func (w *worker) stack(ctx context.Context, ref cache.ImmutableRef) ([]string, error) {
	if err := errors.Join(ref.Finalize(ctx), ref.Extract(ctx, nil)); err != nil {
		return nil, err
	}
	return layers.Stack(ctx, w.Snapshotter, ref.GetString("cache.snapshot"))
}

// cacheHosts connects to the registries of caches with the settings for pulls.
func cacheHosts(ctx context.Context, client *registries.Client) docker.RegistryHosts {
	return func(host string) ([]docker.RegistryHost, error) {
		t := client.Transport(host, credentials.Registry{})
		if client.Insecure(ctx, host) {
			t = docker.NewHTTPFallback(t)
		}
		return docker.ConfigureDefaultRegistries(docker.WithClient(&http.Client{Transport: t}))(host)
	}
}

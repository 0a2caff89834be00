// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"context"
	"errors"
	"maps"
	"path/filepath"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/containerd/containerd/v2/core/diff/apply"
	"github.com/containerd/containerd/v2/plugins/diff/walking"
	"github.com/containerd/platforms"
	"github.com/moby/buildkit/cache/remotecache"
	"github.com/moby/buildkit/cache/remotecache/inline"
	"github.com/moby/buildkit/cache/remotecache/local"
	"github.com/moby/buildkit/cache/remotecache/registry"
	"github.com/moby/buildkit/client"
	"github.com/moby/buildkit/cmd/buildkitd/config"
	"github.com/moby/buildkit/control"
	"github.com/moby/buildkit/executor"
	"github.com/moby/buildkit/frontend"
	dockerfile "github.com/moby/buildkit/frontend/dockerfile/builder"
	"github.com/moby/buildkit/frontend/gateway/forwarder"
	"github.com/moby/buildkit/session"
	"github.com/moby/buildkit/solver"
	"github.com/moby/buildkit/solver/pb"
	"github.com/moby/buildkit/source/http"
	"github.com/moby/buildkit/util/apicaps"
	"github.com/moby/buildkit/util/disk"
	kitversion "github.com/moby/buildkit/version"
	kitworker "github.com/moby/buildkit/worker"
	"github.com/moby/buildkit/worker/base"

	"satld/build/satlfile"
	"satld/image"
	"satld/network"
)

const (
	// version is that of the module github.com/moby/buildkit in go.mod.
	version = "v0.35.2"
	// gatewayLabel has the address for "host-gateway" in --add-host, which buildx replaces.
	gatewayLabel = "org.mobyproject.buildkit.worker.moby.host-gateway-ip"
)

// configure sets BuildKit's global variables. It removes operations that need snapshots of another kind:
// `COPY --link` then copies, as in dockerd.
var configure = sync.OnceFunc(func() {
	kitversion.Version = version
	for _, id := range []apicaps.CapID{pb.CapMergeOp, pb.CapDiffOp} {
		pb.Caps.Init(apicaps.Cap{ID: id, DisabledReasonMsg: "not supported by satld"})
	}
})

// keepPolicy returns what the build cache keeps on a disk: Docker's default, which leaves a fifth of the
// disk free.
func keepPolicy(space disk.DiskStat) (policy []client.PruneInfo) {
	for _, p := range config.DefaultGCPolicy(config.GCConfig{}, space) {
		policy = append(policy, client.PruneInfo{
			All: p.All, Filter: p.Filters, KeepDuration: p.KeepDuration.Duration,
			ReservedSpace: p.ReservedSpace.AsBytes(space), MaxUsedSpace: p.MaxUsedSpace.AsBytes(space), MinFreeSpace: p.MinFreeSpace.AsBytes(space),
		})
	}
	return policy
}

// dockerfiles is BuildKit's frontend for Dockerfiles.
type dockerfiles struct{ frontend.Frontend }

// Solve implements frontend.Frontend. buildx names the node's first platform if its user names none. Without
// a name, steps and the result have the platform of the base image: on FreeBSD, many exist only for Linux.
func (f dockerfiles) Solve(ctx context.Context, b frontend.FrontendLLBBridge, e executor.Executor, opts map[string]string, inputs map[string]*pb.Definition, id string, sessions *session.Manager) (*frontend.Result, error) {
	if opts["platform"] == platforms.Format(image.Platforms()[0]) {
		opts = maps.Clone(opts)
		delete(opts, "platform")
	}
	res, err := f.Frontend.Solve(ctx, b, e, opts, inputs, id, sessions)
	if err != nil && !utf8.ValidString(err.Error()) { // it quotes a binary file, and gRPC cannot send that
		err = errors.New(strings.ToValidUTF8(err.Error(), "?"))
	}
	return res, err
}

// newController connects the solver with its stores and with satld.
func (e *engine) newController(ctx context.Context, dir, id string) (*control.Controller, error) {
	configure()
	s := e.stores
	space, err := disk.GetDiskStat(dir)
	if err != nil {
		return nil, err
	}
	labels := map[string]string{}
	if n, ok := e.Networks.Get(network.DefaultID); ok {
		labels[gatewayLabel] = n.Gateway.String()
	}
	kit, err := base.NewWorker(ctx, base.WorkerOpt{
		ID: id, Root: dir, Labels: labels, Platforms: image.Platforms(),
		GCPolicy:        keepPolicy(space),
		BuildkitVersion: client.BuildkitVersion{Package: "github.com/moby/buildkit", Version: version},
		Executor:        e.steps, Snapshotter: s.snapshotter, ContentStore: s.content, LeaseManager: s.leases, MetadataStore: s.records,
		Applier: apply.NewFileSystemApplier(s.content), Differ: walking.NewWalkingDiff(s.content), GarbageCollect: s.names.GarbageCollect,
		RegistryHosts: cacheHosts(ctx, e.Registries), MountPoolRoot: filepath.Join(dir, "mounts"),
	})
	if err != nil {
		return nil, err
	}
	downloads, err := http.NewSource(http.Opt{CacheAccessor: kit.CacheMgr, Transport: e.uploads})
	if err != nil {
		return nil, err
	}
	kit.HTTPSource = downloads
	kit.SourceManager.Register(heldSource{downloads})
	if e.worker, err = newWorker(kit, e.Images, e.steps, e.Events); err != nil {
		return nil, err
	}
	workers := &kitworker.Controller{}
	if err := workers.Add(e.worker); err != nil {
		return nil, err
	}
	// A line "# syntax=docker/dockerfile:1" asks for gateway.v0, which would download and run a frontend.
	builtin := dockerfiles{forwarder.NewGatewayForwarder(workers.Infos(), guardReads(hideIgnored(readFallbacks(satlfile.Frontend(e.reports.frontend(dockerfile.Build))))))}
	return control.NewController(control.Opt{
		SessionManager: e.sessions, WorkerController: workers, CacheStore: s.results, HistoryDB: s.history,
		Frontends:    map[string]frontend.Frontend{"dockerfile.v0": builtin, "gateway.v0": builtin},
		CacheManager: solver.NewCacheManager(ctx, "local", s.results, kitworker.NewCacheResultStorage(workers)),
		LeaseManager: kit.LeaseManager(), ContentStore: kit.ContentStore(), GarbageCollect: kit.GarbageCollect,
		ResolveCacheImporterFuncs: map[string]remotecache.ResolveCacheImporterFunc{
			"registry": registry.ResolveCacheImporterFunc(e.sessions, s.content, kit.RegistryHosts),
			"local":    local.ResolveCacheImporterFunc(e.sessions),
		},
		// As in Docker without containerd's image store, --cache-to can only make the cache part of the image.
		ResolveCacheExporterFuncs: map[string]remotecache.ResolveCacheExporterFunc{"inline": inline.ResolveCacheExporterFunc()},
		GracefulStop:              ctx.Done(), Entitlements: []string{"network.host"},
	})
}

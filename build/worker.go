// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"github.com/moby/buildkit/client"
	"github.com/moby/buildkit/client/llb/sourceresolver"
	"github.com/moby/buildkit/exporter"
	"github.com/moby/buildkit/frontend"
	"github.com/moby/buildkit/session"
	"github.com/moby/buildkit/session/secrets"
	"github.com/moby/buildkit/solver"
	"github.com/moby/buildkit/solver/llbsolver/linuxresources"
	"github.com/moby/buildkit/solver/llbsolver/ops"
	"github.com/moby/buildkit/solver/pb"
	"github.com/moby/buildkit/source/containerimage"
	"github.com/moby/buildkit/source/git"
	"github.com/moby/buildkit/source/local"
	"github.com/moby/buildkit/util/resolver"
	kitworker "github.com/moby/buildkit/worker"
	"github.com/moby/buildkit/worker/base"

	"satld/build/layers"
	"satld/build/steps"
	"satld/image"
	"satld/internal/model/events"
	"satld/jail"
)

// worker performs the operations of a build. It replaces what BuildKit's own one does with images
// and containers.
type worker struct {
	*base.Worker
	images *image.Store
	steps  *steps.Executor
	events *events.Log
}

func newWorker(kit *base.Worker, images *image.Store, steps *steps.Executor, events *events.Log) (*worker, error) {
	w := &worker{kit, images, steps, events}
	kit.SourceManager.Register(&baseSource{kit.ImageSource, w})
	contexts, err := local.NewSource(local.Opt{CacheAccessor: kit.CacheMgr})
	if err != nil {
		return nil, err
	}
	kit.SourceManager.Register(contextSource{contexts})
	repos, err := git.NewSource(git.Opt{CacheAccessor: kit.CacheMgr, RegistryHosts: kit.RegistryHosts})
	if err != nil {
		return nil, err
	}
	kit.SourceManager.Register(gitSource{heldSource{repos}, kit.CacheMgr})
	return w, nil
}

// Exporter implements BuildKit's worker.Worker.
func (w *worker) Exporter(name string, sessions *session.Manager) (exporter.Exporter, error) {
	if err := checkOutput(name); err != nil {
		return nil, err
	}
	if name == imageOutput {
		return imageExporter{w}, nil
	}
	return w.Worker.Exporter(name, sessions)
}

// Prune implements BuildKit's worker.Worker. It also works on a full disk.
func (w *worker) Prune(ctx context.Context, deleted chan client.UsageInfo, what ...client.PruneInfo) error {
	w.images.BuildRoots().MakeRoom()
	return w.Worker.Prune(ctx, deleted, what...)
}

// ResolveSourceMetadata implements BuildKit's worker.Worker. For a base image it returns the config.
func (w *worker) ResolveSourceMetadata(ctx context.Context, op *pb.SourceOp, o sourceresolver.Opt, sessions *session.Manager, job solver.JobContext) (*sourceresolver.MetaResponse, error) {
	var platform *pb.Platform
	if o.ImageOpt != nil && o.ImageOpt.Platform != nil {
		platform = pb.PlatformFromSpec(*o.ImageOpt.Platform)
	}
	id, err := w.ParseSource(op, platform)
	if err != nil {
		return nil, err
	}
	ref, ok := id.(*containerimage.ImageIdentifier)
	if !ok {
		var meta *sourceresolver.MetaResponse
		err := layers.Hold(ctx, func(ctx context.Context) (err error) {
			meta, err = w.Worker.ResolveSourceMetadata(ctx, op, o, sessions, job)
			return err
		})
		return meta, err
	}
	if o.ImageOpt != nil {
		if ref.ResolveMode, err = resolver.ParseImageResolveMode(o.ImageOpt.ResolveMode); err != nil {
			return nil, err
		}
	}
	return w.resolveImage(ctx, op, ref, sessions, sessionsOf(job))
}

// sessionsOf returns the sessions of the clients that wait for a job, which may be nil.
func sessionsOf(job solver.JobContext) session.Group {
	if job == nil {
		return nil
	}
	return job.Session()
}

// ResolveOp implements BuildKit's worker.Worker. BuildKit mounts secrets itself, with options that
// FreeBSD does not have, so they are taken out of a step and given to its container as files in memory.
func (w *worker) ResolveOp(v solver.Vertex, s frontend.FrontendLLBBridge, sessions *session.Manager, proxy kitworker.ProxyOpt) (solver.Op, error) {
	op, _ := v.Sys().(*pb.Op)
	if f := op.GetFile(); f != nil {
		return w.newFileOp(v, f)
	}
	run, ok := op.GetOp().(*pb.Op_Exec)
	if !ok {
		return w.Worker.ResolveOp(v, s, sessions, proxy)
	}
	var limits *pb.LinuxResources
	if m, ok := v.Options().Metadata.(*linuxresources.Metadata); ok && m != nil {
		limits = m.LinuxResources
	}
	exec := run.Exec.CloneVT()
	isSecret := func(m *pb.Mount) bool { return m.MountType == pb.MountType_SECRET }
	wanted := slices.DeleteFunc(slices.Clone(exec.Mounts), func(m *pb.Mount) bool { return !isSecret(m) })
	exec.Mounts = slices.DeleteFunc(exec.Mounts, isSecret)
	unshareSubdirs(exec.Mounts)
	step := steps.Step{OS: cmp.Or(w.osOf(v), op.Platform.GetOS())}
	if len(wanted) > 0 {
		step.Secrets = func(ctx context.Context) ([]jail.File, error) {
			g, _ := ctx.Value(groupKey{}).(session.Group)
			return readSecrets(ctx, wanted, sessions, g)
		}
	}
	e, err := ops.NewExecOp(v, &pb.Op_Exec{Exec: exec}, op.Platform, w.CacheMgr, w.ParallelismSem, sessions, w.steps.For(step), w, limits, proxy.Network && exec.Network != pb.NetMode_NONE)
	return stepOp{e}, err
}

// unshareSubdirs gives a step that mounts a subdirectory of a cache sole use of that cache. Another step could
// replace the subdirectory by a link to the host's files just before it is mounted (CVE-2024-23651).
func unshareSubdirs(mounts []*pb.Mount) {
	for _, m := range mounts {
		if c := m.CacheOpt; c != nil && c.Sharing == pb.CacheSharingOpt_SHARED && path.Join("/", m.Selector) != "/" {
			c.Sharing = pb.CacheSharingOpt_PRIVATE
		}
	}
}

// stepOp passes the sessions of the builds that wait for a step to its executor.
type stepOp struct{ *ops.ExecOp }

type groupKey struct{}

// Exec implements solver.Op.
func (o stepOp) Exec(ctx context.Context, job solver.JobContext, inputs []solver.Result) ([]solver.Result, error) {
	return o.ExecOp.Exec(context.WithValue(ctx, groupKey{}, job.Session()), job, inputs)
}

// readSecrets asks the clients for the secrets of a step.
func readSecrets(ctx context.Context, mounts []*pb.Mount, sessions *session.Manager, g session.Group) (files []jail.File, err error) {
	for _, m := range mounts {
		o := m.SecretOpt
		if o == nil {
			return nil, fmt.Errorf("the secret at %s has no ID", m.Dest)
		}
		var data []byte
		err := sessions.Any(ctx, g, func(ctx context.Context, _ string, c session.Caller) (err error) {
			data, err = secrets.GetSecret(ctx, c, o.ID)
			return err
		})
		if errors.Is(err, secrets.ErrNotFound) && o.Optional {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("secret %s: %w", o.ID, err)
		}
		files = append(files, jail.File{Target: m.Dest, Data: data, Mode: fs.FileMode(o.Mode), UID: int(o.Uid), GID: int(o.Gid)})
	}
	return files, nil
}

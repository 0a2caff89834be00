// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	dockerevents "github.com/docker/docker/api/types/events"
	"github.com/moby/buildkit/cache"
	"github.com/moby/buildkit/client"
	"github.com/moby/buildkit/exporter"
	"github.com/moby/buildkit/exporter/containerimage/exptypes"
	"github.com/moby/buildkit/util/progress"
	ocispecs "github.com/opencontainers/image-spec/specs-go/v1"

	"satld/image"
	"satld/internal/model/events"
)

// imageOutput is the type of output that is an image in the store. Clients know it by this name.
const imageOutput = "moby"

// checkOutput returns an error unless a build can have an output of this type.
func checkOutput(kind string) error {
	switch kind {
	case imageOutput, client.ExporterLocal, client.ExporterTar:
		return nil
	}
	return errdefs.ErrInvalidArgument.WithMessage(fmt.Sprintf("output type %q is not supported: use local or tar, or name the image with --tag, and then docker push or docker save", kind))
}

// imageExporter adds results to the image store.
type imageExporter struct{ w *worker }

// Resolve implements exporter.Exporter.
func (e imageExporter) Resolve(_ context.Context, id int, attrs map[string]string) (exporter.ExporterInstance, error) {
	return &imageExport{e.w, id, attrs}, nil
}

// imageExport is what one build exports.
type imageExport struct {
	w     *worker
	id    int
	attrs map[string]string
}

func (e *imageExport) ID() int                  { return e.id }
func (e *imageExport) Name() string             { return "exporting to image" }
func (e *imageExport) Type() string             { return "image" }
func (e *imageExport) Config() *exporter.Config { return exporter.NewConfig() }
func (e *imageExport) Attrs() map[string]string { return e.attrs }

// Export implements exporter.ExporterInstance.
func (e *imageExport) Export(ctx context.Context, src *exporter.Source, info exporter.ExportBuildInfo) (map[string]string, exporter.FinalizeFunc, exporter.DescriptorReference, error) {
	response, err := e.export(ctx, src, info.InlineCache)
	return response, nil, nil, err
}

func (e *imageExport) export(ctx context.Context, src *exporter.Source, inlineCache exptypes.InlineCache) (map[string]string, error) {
	ref, raw, rawBase := src.Ref, src.Metadata[exptypes.ExporterImageConfigKey], src.Metadata[exptypes.ExporterImageBaseConfigKey]
	if len(src.Refs) > 1 {
		return nil, errors.New("an image for several platforms cannot be stored: build one at a time")
	}
	for platform, r := range src.Refs {
		ref, raw, rawBase = r, src.Metadata[exptypes.ExporterImageConfigKey+"/"+platform], src.Metadata[exptypes.ExporterImageBaseConfigKey+"/"+platform]
	}
	var base ocispecs.Image
	if len(rawBase) > 0 {
		if err := json.Unmarshal(rawBase, &base); err != nil {
			return nil, fmt.Errorf("reading config of base image: %w", err)
		}
	}
	stack, times, err := e.layers(ctx, ref)
	if err != nil {
		return nil, err
	}
	latest, err := sourceDate(src, e.attrs)
	if err != nil {
		return nil, err
	}
	if latest != nil {
		release, err := e.clampTimes(ctx, *latest, stack, times, len(base.RootFS.DiffIDs))
		defer release()
		if err != nil {
			return nil, err
		}
	}
	records, err := cacheRecords(ctx, inlineCache)
	if err != nil {
		return nil, err
	}
	config, err := completeConfig(raw, base, stack, times, records)
	if err != nil {
		return nil, err
	}
	var names []string
	if list := e.attrs["name"]; list != "" {
		names = strings.Split(list, ",")
	}
	done := progress.OneOff(ctx, "writing image")
	img, err := e.w.images.AddBuilt(config, names)
	if err := done(err); err != nil {
		return nil, err
	}
	for _, name := range img.RepoTags {
		e.w.events.Publish(events.Image(dockerevents.ActionTag, img.ID, name, img.Config.Config.Labels))
	}
	return map[string]string{
		exptypes.ExporterImageDigestKey: img.ID, exptypes.ExporterImageConfigDigestKey: img.ID, "image.name": e.attrs["name"],
	}, nil
}

// layers returns the diff IDs of a result, and when the last of them were made.
func (e *imageExport) layers(ctx context.Context, ref cache.ImmutableRef) (stack []string, times []time.Time, err error) {
	if ref == nil {
		return nil, nil, nil
	}
	done := progress.OneOff(ctx, "exporting layers")
	if stack, err = e.w.stack(ctx, ref); err != nil {
		return nil, nil, done(err)
	}
	chain := ref.LayerChain()
	defer func() { _ = chain.Release(context.WithoutCancel(ctx)) }()
	for _, l := range chain {
		times = append(times, l.GetCreatedAt().UTC())
	}
	return stack, times, done(nil)
}

// completeConfig completes the config that the frontend made. times are those of the last layers, and are
// used where the config has none, so that an unchanged build makes the same image. records are from cacheRecords.
func completeConfig(raw []byte, base ocispecs.Image, stack []string, times []time.Time, records []byte) ([]byte, error) {
	fields := map[string]json.RawMessage{}
	var config ocispecs.Image
	if err := errors.Join(json.Unmarshal(raw, &fields), json.Unmarshal(raw, &config)); err != nil {
		return nil, fmt.Errorf("reading config of result: %w", err)
	}
	inherited := min(len(base.History), len(config.History))
	config.History = append(image.FitHistory(config.History[:inherited], len(base.RootFS.DiffIDs), ocispecs.History{Created: base.Created},
		func(h *ocispecs.History) *bool { return &h.EmptyLayer }), config.History[inherited:]...)
	last := time.Unix(0, 0).UTC()
	n := 0
	for i, h := range config.History {
		if !h.EmptyLayer {
			if at := n - len(stack) + len(times); at >= 0 && at < len(times) {
				last = times[at]
			}
			n++
		}
		if h.Created == nil {
			made := last
			config.History[i].Created = &made
		}
	}
	if n != len(stack) {
		return nil, fmt.Errorf("the result has %d layers, but its history %d", len(stack), n)
	}
	config.Created = cmp.Or(config.Created, &last)
	if stack == nil {
		stack = []string{}
	}
	added := map[string]any{
		"history": config.History, "created": config.Created, "rootfs": map[string]any{"type": "layers", "diff_ids": stack},
	}
	if records != nil {
		added["moby.buildkit.cache.v0"] = records
	}
	for name, value := range added {
		data, err := json.Marshal(value)
		if err != nil {
			return nil, err
		}
		fields[name] = data
	}
	return json.Marshal(fields)
}

// cacheRecords returns the cache records of a build that exports them with its image, or nil.
func cacheRecords(ctx context.Context, inlineCache exptypes.InlineCache) ([]byte, error) {
	res, err := inlineCache(ctx)
	if err != nil || res == nil {
		return nil, err
	}
	records := res.Ref
	for _, r := range res.Refs { // there is one platform
		records = r
	}
	if records == nil {
		return nil, nil
	}
	return records.Data, nil
}

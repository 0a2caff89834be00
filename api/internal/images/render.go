// SPDX-License-Identifier: BSD-2-Clause

package images

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	imagetypes "github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/storage"
	"github.com/docker/docker/api/types/versions"

	"satld/api/internal/admit"
	"satld/api/internal/httpx"
	"satld/cluster/imageops"
	"satld/image"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
)

// imageQuery selects images for a list.
type imageQuery struct {
	filters       filters.Args
	dangling      *bool
	before, since time.Time // zero: no bound
	references    []string
	parents       bool // list untagged images that others were made from
}

// query reads the query of GET /images/json. It ignores manifests, as inspect
// does.
func (h *Handler) query(r *http.Request) (*imageQuery, error) {
	args, err := httpx.ParseFilters(r, "before", "dangling", "label", "reference", "since", "until")
	if err != nil {
		return nil, err
	}
	q := &imageQuery{filters: args, references: args.Get("reference"), parents: httpx.QueryBool(r, "all")}
	if old := r.URL.Query().Get("filter"); old != "" && !httpx.SinceVersion(r, "1.41") {
		q.references = append(q.references, old)
	}
	for _, pattern := range q.references {
		if _, err := reference.FamiliarMatch(pattern, reference.TrimNamed(anyName)); err != nil {
			return nil, fault.Invalid("invalid filter 'reference=%s': %v", pattern, err)
		}
	}
	if args.Contains("dangling") {
		dangling, err := args.GetBoolOrDefault("dangling", false)
		if err != nil {
			return nil, err
		}
		q.dangling = &dangling
	}
	for _, v := range args.Get("before") {
		img, err := admit.Image(h.Images, v)
		if err != nil {
			return nil, err
		}
		q.createdBefore(img.Created)
	}
	for _, v := range args.Get("until") {
		t, err := httpx.ParseTime(v, time.Now())
		if err != nil {
			return nil, fault.Invalid("invalid filter 'until=%s': %v", v, err)
		}
		q.createdBefore(t)
	}
	for _, v := range args.Get("since") {
		img, err := admit.Image(h.Images, v)
		if err != nil {
			return nil, err
		}
		q.since = loop.Later(q.since, img.Created)
	}
	return q, nil
}

// anyName is used to validate patterns.
var anyName, _ = reference.ParseNormalizedNamed("name")

// createdBefore narrows the query to images created before t.
func (q *imageQuery) createdBefore(t time.Time) {
	if q.before.IsZero() || t.Before(q.before) {
		q.before = t
	}
}

// choose selects and renders images, newest first.
func (q *imageQuery) choose(list []image.Image) []*imagetypes.Summary {
	list = slices.Clone(list)
	slices.SortFunc(list, func(a, b image.Image) int { return cmp.Or(b.Created.Compare(a.Created), cmp.Compare(a.ID, b.ID)) })
	parents := imageops.Parents(list)
	var out []*imagetypes.Summary
	for _, img := range list {
		if !q.parents && imageops.Untagged(img) && parents[img.ID] {
			continue
		}
		if !q.before.IsZero() && !img.Created.Before(q.before) || !q.since.IsZero() && !img.Created.After(q.since) ||
			!q.filters.MatchKVList("label", img.Config.Config.Labels) {
			continue
		}
		tags, digests := q.matching(img.RepoTags), q.matching(img.RepoDigests)
		if len(q.references) > 0 && len(tags)+len(digests) == 0 {
			continue
		}
		if q.dangling != nil && *q.dangling != (len(img.RepoTags) == 0) {
			continue
		}
		out = append(out, imageSummary(img, tags, digests))
	}
	return out
}

// matching returns the names that match the reference filters.
func (q *imageQuery) matching(names []string) []string {
	if len(q.references) == 0 {
		return names
	}
	var out []string
	for _, name := range names {
		ref, err := reference.ParseNormalizedNamed(name)
		if err != nil {
			continue
		}
		for _, pattern := range q.references {
			if ok, _ := reference.FamiliarMatch(pattern, ref); ok { // validated by query
				out = append(out, name)
				break
			}
		}
	}
	return out
}

// imageSummary renders an entry of `docker images` with the given tags and digests.
func imageSummary(img image.Image, tags, digests []string) *imagetypes.Summary {
	return &imagetypes.Summary{
		ID: img.ID, RepoTags: tags, RepoDigests: digests, Created: unixOrZero(img.Created), Size: img.Size,
		SharedSize: -1, Containers: -1, Labels: img.Config.Config.Labels,
	}
}

// unixOrZero returns t in seconds, and 0 for the zero time.
func unixOrZero(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.Unix()
}

// forVersion adapts a summary to the API version of r.
func forVersion(r *http.Request, sum *imagetypes.Summary) {
	if !httpx.SinceVersion(r, "1.43") && len(sum.RepoTags) == 0 && len(sum.RepoDigests) == 0 {
		sum.RepoTags, sum.RepoDigests = []string{"<none>:<none>"}, []string{"<none>@<none>"}
	}
	if httpx.SinceVersion(r, "1.43") {
		sum.RepoTags, sum.RepoDigests = append([]string{}, sum.RepoTags...), append([]string{}, sum.RepoDigests...)
	}
	if !httpx.SinceVersion(r, "1.44") {
		sum.VirtualSize = sum.Size
	}
}

// imageDocument is the response of an image inspect. Config contains some fields
// even if they are empty; which ones depends on the API version.
type imageDocument struct {
	*imagetypes.InspectResponse
	Config map[string]any
}

// Fields that an image's Config always has.
var (
	configFields = map[string]any{"Cmd": nil, "Entrypoint": nil, "Env": nil, "Labels": nil, "OnBuild": nil, "User": "", "Volumes": nil, "WorkingDir": ""}
	// Only before API 1.50.
	oldConfigFields = map[string]any{"AttachStderr": false, "AttachStdin": false, "AttachStdout": false, "Domainname": "",
		"Hostname": "", "Image": "", "OpenStdin": false, "StdinOnce": false, "Tty": false}
)

// imageJSON renders `docker image inspect` for an API version.
func imageJSON(img image.Image, driver, version string) (*imageDocument, error) {
	raw, err := json.Marshal(img.Config.Config)
	if err != nil {
		return nil, fmt.Errorf("render config of image %s: %w", img.ID, err)
	}
	config := maps.Clone(configFields) // Unmarshal keeps the fields that the image does not set
	old := versions.LessThan(version, "1.50")
	if old {
		maps.Copy(config, oldConfigFields)
	}
	if err := json.Unmarshal(raw, &config); err != nil {
		return nil, fmt.Errorf("render config of image %s: %w", img.ID, err)
	}
	if !old { // these are not part of the image specification, and were removed in API 1.50
		maps.DeleteFunc(config, func(field string, _ any) bool { _, ok := oldConfigFields[field]; return ok })
	}
	out := &imagetypes.InspectResponse{
		ID: img.ID, Parent: img.Parent, RepoTags: append([]string{}, img.RepoTags...), RepoDigests: append([]string{}, img.RepoDigests...),
		DockerVersion: img.Config.DockerVersion, Author: img.Config.Author, //nolint:staticcheck // older images have it
		Architecture: img.Config.Architecture, Variant: img.Config.Variant, Os: img.Config.OS, OsVersion: img.Config.OSVersion,
		Size:        img.Size,
		Metadata:    imagetypes.Metadata{LastTagTime: img.Tagged},
		GraphDriver: storage.DriverData{Name: driver},
		RootFS:      imagetypes.RootFS{Type: cmp.Or(img.Config.RootFS.Type, "layers")},
	}
	if n := len(img.Config.History); n > 0 {
		out.Comment = img.Config.History[n-1].Comment
	}
	for _, id := range img.Config.RootFS.DiffIDs {
		out.RootFS.Layers = append(out.RootFS.Layers, id.String())
	}
	if !img.Created.IsZero() || versions.LessThan(version, "1.44") {
		out.Created = img.Created.UTC().Format(time.RFC3339Nano)
	}
	if versions.LessThan(version, "1.44") {
		out.VirtualSize = img.Size
	}
	if versions.LessThan(version, "1.45") {
		out.Container, out.ContainerConfig = img.Config.Container, &container.Config{}
	}
	return &imageDocument{InspectResponse: out, Config: config}, nil
}

// history renders an image's history, newest first.
func history(img image.Image) []imagetypes.HistoryResponseItem {
	out := []imagetypes.HistoryResponseItem{}
	sizes := img.LayerSizes
	for _, h := range img.Config.History {
		item := imagetypes.HistoryResponseItem{ID: "<missing>", Created: unixOrZero(h.Created.Time), CreatedBy: h.CreatedBy, Comment: h.Comment}
		if !h.EmptyLayer && len(sizes) > 0 {
			item.Size, sizes = sizes[0], sizes[1:]
		}
		out = append(out, item)
	}
	if len(out) == 0 {
		out = append(out, imagetypes.HistoryResponseItem{Created: unixOrZero(img.Created), Size: img.Size})
	}
	slices.Reverse(out)
	out[0].ID, out[0].Tags = img.ID, img.RepoTags
	return out
}

// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"satld/internal/host/fstree"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
)

// Commit describes an image to make from a container.
type Commit struct {
	Ref       string    // name of the image; may be empty
	Config    v1.Config // its settings
	Author    string
	Comment   string
	CreatedBy string // the command that made the changes, for the history
}

// Changes returns how a container's root differs from its image. The root must be
// mounted.
func (s *Store) Changes(ctx context.Context, containerID string) ([]fstree.Change, error) {
	c, ok := s.containers.get(containerID)
	if !ok {
		return nil, fault.NotFound("container %s has no root", containerID)
	}
	diff, err := fstree.Compare(ctx, s.containers.changes(containerID, c), dirsOf(s.layers.trees(c.Layers)))
	if err != nil {
		return nil, fmt.Errorf("comparing container %s with its image: %w", containerID, err)
	}
	return diff.Changes, nil
}

// Commit adds an image that consists of a container's image and one more layer with
// the container's changes, if there are any. The root must be mounted. Equal changes
// make equal layers, and with an equal Commit that has a time, equal images.
func (s *Store) Commit(ctx context.Context, containerID string, commit Commit) (Image, error) {
	var tags []string
	if commit.Ref != "" {
		name, err := parseTag(commit.Ref)
		if err != nil {
			return Image{}, err
		}
		tags = []string{name.String()}
	}
	c, ok := s.containers.get(containerID)
	if !ok {
		return Image{}, fault.NotFound("container %s has no root", containerID)
	}
	s.layers.hold(c.Layers)
	defer s.release(c.Layers)
	layer, err := s.layers.commit(ctx, s.containers.changes(containerID, c), c.Layers, time.Time{})
	if err != nil {
		return Image{}, fmt.Errorf("committing container %s: %w", containerID, err)
	}
	if layer != "" {
		defer s.release([]string{layer})
	}
	raw, err := json.Marshal(s.committed(c, layer, commit))
	if err != nil {
		return Image{}, err
	}
	cfg, err := parseConfig(raw, "")
	if err != nil {
		return Image{}, err
	}
	if err := s.images.add([]namedImage{{config: cfg, tags: tags, parent: c.Image}}); err != nil {
		return Image{}, fmt.Errorf("committing container %s: %w", containerID, err)
	}
	return s.Get(cfg.id)
}

// committed returns the config of an image made from a container. layer is "" if the
// container has changed nothing.
func (s *Store) committed(c container, layer string, commit Commit) v1.ConfigFile {
	native := Platforms()[0]
	out := v1.ConfigFile{OS: native.OS, Architecture: native.Architecture}
	if parent, err := s.images.get(c.Image); err == nil { // it may have been removed by force
		out = parent.Config
	}
	out.Created = v1.Time{Time: time.Now().UTC()}
	out.Author, out.Config, out.Container, out.DockerVersion = commit.Author, commit.Config, "", "" //nolint:staticcheck // older images have it
	out.History = append(out.History, v1.History{
		Created: out.Created, CreatedBy: commit.CreatedBy, Author: commit.Author, Comment: commit.Comment, EmptyLayer: layer == "",
	})
	out.RootFS = v1.RootFS{Type: "layers", DiffIDs: []v1.Hash{}}
	for _, id := range append(append([]string{}, c.Layers...), layer) {
		if id != "" {
			out.RootFS.DiffIDs = append(out.RootFS.DiffIDs, v1.Hash{Algorithm: "sha256", Hex: hexOf(id)})
		}
	}
	out.History = historyOf(&out) // a removed parent has left layers, but no history
	return out
}

// commit adds a layer with the changes of a root that was made from base, and returns its
// diff ID, or "" if there are none. The layer is held. begin is when a build has made the root,
// see fstree.Diff.SteadyTimes, or zero.
func (s *layerStore) commit(ctx context.Context, from fstree.Source, base []string, begin time.Time) (diffID string, err error) {
	diff, err := fstree.Compare(ctx, from, dirsOf(s.trees(base)))
	if err != nil || len(diff.Changes) == 0 {
		return "", err
	}
	if !begin.IsZero() {
		if err := diff.SteadyTimes(begin); err != nil {
			return "", err
		}
	}
	err = piped(func(w io.Writer) error { return diff.Write(ctx, w) }, func(archive io.Reader) (err error) {
		diffID, err = s.unpack(ctx, archive)
		return err
	})
	return diffID, err
}

// changes returns where a container's changes can be read.
func (r *containerRoots) changes(id string, c container) fstree.Source {
	return r.makerOf(c).changes(r.path(id))
}

// piped calls write and read at the same time, and read gets what write writes.
func piped(write func(io.Writer) error, read func(io.Reader) error) error {
	r, w := io.Pipe()
	done := loop.Go(func() {
		buffered := bufio.NewWriterSize(w, 64<<10) // a pipe hands over each write by itself
		err := write(buffered)
		w.CloseWithError(cmp.Or(err, buffered.Flush()))
	})
	err := read(r)
	r.Close() // ends the writer after an error
	<-done
	return err
}

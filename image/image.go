// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// Image is a stored image.
type Image struct {
	ID          string   // "sha256:<hex>" of its config
	Parent      string   // the image of the container that it was made from, or ""
	RepoTags    []string // "nginx:1"
	RepoDigests []string // "registry.example.com/nginx@sha256:<hex>"
	Created     time.Time
	Tagged      time.Time // when the tag by which it was found was last set; zero if unknown
	UserTagged  bool      // it has a tag from Store.Tag that was not pushed, or one of unknown origin
	Size        int64     // bytes of its unpacked layers
	LayerSizes  []int64   // bytes of each layer, lowest first
	Config      v1.ConfigFile
}

// Progress receives the progress of a pull or load, in the terms of Docker's
// JSON stream ("Downloading", id, current, total). It may be nil.
type Progress func(status, id string, current, total int64)

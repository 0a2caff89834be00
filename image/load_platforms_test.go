// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"bytes"
	"slices"
	"testing"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

func TestLoadPlatforms(t *testing.T) {
	var blobs []file
	blob := func(kind types.MediaType, data []byte) v1.Descriptor {
		h := v1.Hash{Algorithm: "sha256", Hex: hexOf(digestOf(data))}
		blobs = append(blobs, file{Name: blobPath(h), Body: string(data)})
		return v1.Descriptor{MediaType: kind, Digest: h}
	}
	var saved []savedImage
	var list v1.IndexManifest
	for _, arch := range []string{"amd64", "arm64"} {
		c := blob(types.OCIConfigJSON, mustJSON(t, v1.ConfigFile{OS: "linux", Architecture: arch, RootFS: v1.RootFS{Type: "layers"}}))
		saved = append(saved, savedImage{Config: blobPath(c.Digest), RepoTags: []string{"app:" + arch}})
		m := blob(types.OCIManifestSchema1, mustJSON(t, v1.Manifest{Config: c}))
		m.Platform = &v1.Platform{OS: "linux", Architecture: arch}
		list.Manifests = append(list.Manifests, m)
	}
	top := v1.IndexManifest{Manifests: []v1.Descriptor{blob(types.OCIImageIndex, mustJSON(t, list))}}
	for name, description := range map[string][]byte{"manifest.json": mustJSON(t, saved), "index.json": mustJSON(t, top)} {
		archive := tarOf(t, append(slices.Clone(blobs), file{Name: name, Body: string(description)})...)
		for chosen, want := range map[string]string{"linux/amd64": "amd64", "linux/arm64/v8": "arm64", "linux/riscv64": ""} {
			s := open(t, Config{})
			_, err := s.Load(t.Context(), bytes.NewReader(archive), []string{chosen}, nil)
			switch got := s.List(); {
			case want == "" && (len(got) > 0 || !errdefs.IsNotFound(err) && !errdefs.IsInvalidArgument(err)),
				want != "" && (err != nil || len(got) != 1 || got[0].Config.Architecture != want):
				t.Errorf("%s, %s: %v, %v", name, chosen, got, err)
			}
		}
	}
}

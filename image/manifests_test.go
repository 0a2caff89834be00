// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"bytes"
	"os"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"satld/internal/model/credentials"
)

// The manifests of a pulled or pushed image prove its digest to another store, and are deleted with the image.
func TestManifests(t *testing.T) {
	reg := newRegistry(t)
	for kind, get := range map[string]func(s *Store, ref string) error{
		"pulled": func(s *Store, ref string) error {
			reg.push(t, "pulled:1", imageOf(t, here, baseLayer(t)))
			_, err := s.Pull(t.Context(), ref, "", credentials.Registry{}, nil)
			return err
		},
		"listed": func(s *Store, ref string) error {
			tag, err := name.NewTag(ref)
			if err == nil {
				err = remote.WriteIndex(tag, mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: imageOf(t, here, baseLayer(t)), Descriptor: v1.Descriptor{Platform: &here}}))
			}
			if err == nil {
				_, err = s.Pull(t.Context(), ref, "", credentials.Registry{}, nil)
			}
			return err
		},
		"pushed": func(s *Store, ref string) error {
			load(t, s, saved(t, ref, v1.Config{}, baseLayer(t)))
			_, err := s.Push(t.Context(), ref, credentials.Registry{}, nil)
			return err
		},
	} {
		from, to, tag := open(t, Config{}), open(t, Config{}), reg.host+"/"+kind+":1"
		if err := get(from, tag); err != nil {
			t.Fatal(kind, err)
		}
		img, err := from.Get(tag)
		if err != nil {
			t.Fatal(kind, err)
		}
		ref := img.RepoDigests[0]
		m, err := from.Manifests(ref)
		if err != nil {
			t.Fatal(kind, err)
		}
		if _, err := to.Receive(t.Context(), ref, img.ID, bytes.NewReader(sent(t, from, ref, missing(t, from, to, ref)))); err != nil {
			t.Fatal(kind, err)
		}
		if _, err := to.Manifests(ref); !errdefs.IsNotFound(err) {
			t.Errorf("%s: manifests before they were sent: %v", kind, err)
		}
		forged := []byte(`{"config":{"digest":"` + img.ID + `"}}`)
		for _, wrong := range []Manifests{nil, {forged}, {m[0], forged}, m[1:], m[:len(m)-1]} {
			if err := to.KeepManifests(ref, wrong); !errdefs.IsInvalidArgument(err) {
				t.Errorf("%s: keeping %q: %v", kind, wrong, err)
			}
		}
		if err := to.KeepManifests(ref, m); err != nil {
			t.Error(kind, err)
		}
		if _, _, err := to.Remove(t.Context(), ref, false); err != nil {
			t.Fatal(kind, err)
		}
		if left, err := os.ReadDir(to.images.path("manifests")); err != nil || len(left) > 0 {
			t.Errorf("%s: after the removal there are %v, %v", kind, left, err)
		}
	}
}

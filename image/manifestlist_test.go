// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"net/http"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/containerd/platforms"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"satld/internal/model/credentials"
)

func TestChooseVariant(t *testing.T) {
	defer func(level func() string) { amd64Level = level }(amd64Level)
	amd64Level = func() string { return "v3" }
	for _, c := range []struct{ asked, listed, want string }{
		{"amd64", "amd64/v4 amd64", "amd64"},
		{"amd64", "amd64/v2 amd64/v1", "amd64/v1"},
		{"amd64", "arm64 amd64/v4 amd64/v3", "amd64/v3"},
		{"amd64", "amd64/v4", ""},
		{"amd64/v4", "amd64 amd64/v4", "amd64/v4"},
		{"arm64", "arm64/v9 arm64/v8.2 arm64/v8", "arm64/v8"},
	} {
		var entries []listEntry
		for listed := range strings.FieldsSeq(c.listed) {
			arch, variant, _ := strings.Cut(listed, "/")
			entries = append(entries, listEntry{Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: arch, Variant: variant}}})
		}
		var got string
		if chosen, ok := choose(entries, []ocispec.Platform{platforms.MustParse("linux/" + c.asked)}); ok {
			got = strings.TrimPrefix(chosen.Platform.String(), "linux/")
		}
		if got != c.want {
			t.Errorf("%s of %s: %q, want %q", c.asked, c.listed, got, c.want)
		}
	}
	if (Image{Config: v1.ConfigFile{OS: "linux", Architecture: "amd64", Variant: "v4"}}).Native() {
		t.Error("an image for a newer CPU counts as native")
	}
}

// withEntry returns a list with one more entry. p may be nil.
func withEntry(list v1.ImageIndex, entry mutate.Appendable, p *v1.Platform) v1.ImageIndex {
	return mutate.AppendManifests(list, mutate.IndexAddendum{Add: entry, Descriptor: v1.Descriptor{Platform: p}})
}

func (r *testRegistry) pushList(t *testing.T, repoTag string, list v1.ImageIndex) (ref string) {
	t.Helper()
	tag, err := name.NewTag(r.host + "/" + repoTag)
	if err == nil {
		err = remote.WriteIndex(tag, list)
	}
	if err != nil {
		t.Fatal(err)
	}
	return tag.Name()
}

func TestNestedLists(t *testing.T) {
	reg, foreign := newRegistry(t), v1.Platform{OS: "linux", Architecture: "s390x"}
	img := imageOf(t, here, baseLayer(t))
	id, _ := img.ConfigName()
	mine, others := withEntry(empty.Index, img, &here), withEntry(empty.Index, imageOf(t, foreign, topLayer(t)), &foreign)
	for tag, list := range map[string]v1.ImageIndex{
		"second":    withEntry(withEntry(empty.Index, others, nil), mine, nil),
		"deep":      withEntry(others, withEntry(empty.Index, mine, nil), nil),
		"inherited": withEntry(others, withEntry(empty.Index, img, nil), &here),
	} {
		s, ref := open(t, Config{}), reg.pushList(t, "web:"+tag, list)
		if _, got, err := s.Digest(t.Context(), ref, credentials.Registry{}); err != nil || !reflect.DeepEqual(got, []v1.Platform{foreign, here}) {
			t.Errorf("%s: platforms %v, %v", tag, got, err)
		}
		got, err := s.Pull(t.Context(), ref, "", credentials.Registry{}, nil)
		if err != nil || got.ID != id.String() {
			t.Fatalf("%s: pulled %s, %v, want %s", tag, got.ID, err, id)
		}
		if _, err := s.Manifests(got.RepoDigests[0]); err != nil {
			t.Errorf("%s: other nodes cannot verify the image: %v", tag, err)
		}
	}
	s := open(t, Config{})
	_, err := s.Pull(t.Context(), reg.pushList(t, "web:foreign", withEntry(empty.Index, others, nil)), "", credentials.Registry{}, nil)
	if !errdefs.IsNotFound(err) || !strings.HasSuffix(err.Error(), "it is for linux/s390x") {
		t.Errorf("without this platform: %v", err)
	}
	for range maxNestedLists + 1 {
		mine = withEntry(empty.Index, mine, nil)
	}
	if _, err := s.Pull(t.Context(), reg.pushList(t, "web:endless", mine), "", credentials.Registry{}, nil); !errdefs.IsInvalidArgument(err) {
		t.Errorf("with too many lists: %v", err)
	}
}

// The look-up of an unchanged tag fetches no manifest, which Docker Hub would count as a pull.
func TestLookUpOfKnownDigest(t *testing.T) {
	reg, img := newRegistry(t), imageOf(t, here, baseLayer(t))
	var fetched atomic.Int32
	var refusesHead atomic.Bool
	reg.intercept(func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/manifests/") {
			fetched.Add(1)
		}
		refused := r.Method == http.MethodHead && refusesHead.Load()
		if refused {
			w.WriteHeader(http.StatusMethodNotAllowed)
		}
		return refused
	})
	lookUp := func(s *Store, ref string, fetches int32) v1.Hash {
		t.Helper()
		fetched.Store(0)
		desc, got, err := s.Digest(t.Context(), ref, credentials.Registry{})
		if err != nil || !reflect.DeepEqual(got, []v1.Platform{here}) || desc.Size == 0 || fetched.Load() != fetches {
			t.Errorf("%s: %+v for %v, %v, with %d manifests fetched, want %d", ref, desc, got, err, fetched.Load(), fetches)
		}
		return desc.Digest
	}
	manager, puller := open(t, Config{}), open(t, Config{})
	for _, ref := range []string{reg.push(t, "single:1", img), reg.pushList(t, "list:1", withEntry(empty.Index, img, &here))} {
		if _, err := puller.Pull(t.Context(), ref, "", credentials.Registry{}, nil); err != nil {
			t.Fatal(err)
		}
		if first := lookUp(manager, ref, 1); lookUp(manager, ref, 0) != first || lookUp(puller, ref, 0) != first {
			t.Errorf("the digest of %s has changed", ref)
		}
	}
	moved := reg.push(t, "single:1", imageOf(t, here, topLayer(t)))
	lookUp(manager, moved, 1)
	refusesHead.Store(true)
	lookUp(manager, moved, 1)
}

// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"archive/tar"
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

// TestSave checks that a saved image loads elsewhere as the same image, and can
// be read by the library for Docker's archives.
func TestSave(t *testing.T) {
	s := open(t, Config{})
	// Unusual padding at the end must be preserved too.
	padded := append(topLayer(t), make([]byte, 3<<10)...)
	img := load(t, s, saved(t, "web:1", v1.Config{User: "7"}, baseLayer(t), padded))
	if err := s.Tag("web:1", "registry.example.com/web:2"); err != nil {
		t.Fatal(err)
	}
	other := load(t, s, saved(t, "other:1", v1.Config{}, baseLayer(t)))

	var out bytes.Buffer
	if err := s.Save(t.Context(), []string{"web:1", other.ID, "registry.example.com/web:2"}, &out); err != nil {
		t.Fatal(err)
	}
	tag, _ := name.NewTag("web:1")
	read, err := tarball.Image(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(out.Bytes())), nil }, &tag)
	if err != nil {
		t.Fatal(err)
	}
	if id, err := read.ConfigName(); err != nil || id.String() != img.ID {
		t.Errorf("saved as %s, want %s (%v)", id, img.ID, err)
	}
	s2 := open(t, Config{})
	images, err := s2.Load(t.Context(), bytes.NewReader(out.Bytes()), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	if len(images) != 2 || images[0].ID != img.ID || images[1].ID != other.ID ||
		!slices.Equal(images[0].RepoTags, []string{"web:1", "registry.example.com/web:2"}) || len(images[1].RepoTags) != 0 {
		t.Errorf("loaded %+v", images)
	}
	checkRoot(t, mount(t, s2, img.ID, "c"))
	checkTidy(t, s2)

	if err := s.Save(t.Context(), []string{"web:1", "none"}, &out); !errdefs.IsNotFound(err) {
		t.Errorf("saving an unknown image: %v", err)
	}
	if err := s.Save(t.Context(), nil, &out); !errdefs.IsInvalidArgument(err) {
		t.Errorf("saving nothing: %v", err)
	}
	// Files that were modified are not saved as the image's own.
	write(t, "jello", s.layers.path(img.Config.RootFS.DiffIDs[0].String()), layerDiff, "etc/motd")
	if err := s.Save(t.Context(), []string{"web:1"}, &out); err == nil {
		t.Error("a changed layer was saved")
	}
	checkTidy(t, s)
}

// TestLoadOCI loads an OCI image layout that contains an index of platforms.
func TestLoadOCI(t *testing.T) {
	dir := t.TempDir()
	path, err := layout.Write(dir, empty.Index)
	if err != nil {
		t.Fatal(err)
	}
	img := imageOf(t, here, baseLayer(t), topLayer(t))
	index := mutate.AppendManifests(empty.Index,
		mutate.IndexAddendum{Add: imageOf(t, v1.Platform{OS: "linux", Architecture: "s390x"}, baseLayer(t)),
			Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: "s390x"}}},
		mutate.IndexAddendum{Add: img, Descriptor: v1.Descriptor{Platform: &here}})
	if err := path.AppendIndex(index, layout.WithAnnotations(map[string]string{annotationName: "docker.io/library/oci:1"})); err != nil {
		t.Fatal(err)
	}
	if err := path.AppendImage(imageOf(t, here, topLayer(t)), layout.WithAnnotations(map[string]string{annotationRef: "latest"})); err != nil {
		t.Fatal(err)
	}
	archive := tarOfDir(t, dir)
	s := open(t, Config{})
	images, err := s.Load(t.Context(), bytes.NewReader(gzipped(archive)), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	want, _ := img.ConfigName()
	if len(images) != 2 || images[0].ID != want.String() || !slices.Equal(images[0].RepoTags, []string{"oci:1"}) || len(images[1].RepoTags) != 0 {
		t.Errorf("loaded %+v", images)
	}
	checkRoot(t, mount(t, s, images[0].ID, "c"))

	// A blob whose content does not match its name.
	manifest, _ := img.Digest()
	blob := filepath.Join(dir, "blobs/sha256", manifest.Hex)
	write(t, strings.ReplaceAll(content(t, blob), "application", "Application"), blob)
	if _, err := s.Load(t.Context(), bytes.NewReader(tarOfDir(t, dir)), nil, nil); !errdefs.IsInvalidArgument(err) {
		t.Errorf("loading a changed manifest: unexpected error %v", err)
	}
	checkTidy(t, s)
}

func tarOfDir(t *testing.T, dir string) []byte {
	t.Helper()
	var buf bytes.Buffer
	tw := tar.NewWriter(&buf)
	if err := tw.AddFS(os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	if err := tw.Close(); err != nil {
		t.Fatal(err)
	}
	return buf.Bytes()
}

func TestLoadRefuses(t *testing.T) {
	s := open(t, Config{})
	members, id := savedMembers(t, "web:1", v1.Config{}, baseLayer(t), topLayer(t))
	change := func(f func([]file) []file) []byte { return tarOf(t, f(slices.Clone(members))...) }
	manifest := len(members) - 1
	for what, archive := range map[string][]byte{
		"nothing":        nil,
		"garbage":        bytes.Repeat([]byte("garbage"), 1000),
		"cut off":        change(func(f []file) []file { return f })[:2000],
		"not an image":   tarOf(t, file{Name: "etc/passwd", Body: "root"}),
		"broken JSON":    tarOf(t, file{Name: "manifest.json", Body: "[{"}),
		"no images":      tarOf(t, file{Name: "manifest.json", Body: "[]"}),
		"name climbs":    tarOf(t, file{Name: "../manifest.json", Body: "[]"}),
		"link climbs":    tarOf(t, file{Name: "manifest.json", Kind: tar.TypeSymlink, Link: "../../../../../etc/passwd"}),
		"link in circle": tarOf(t, file{Name: "manifest.json", Kind: tar.TypeSymlink, Link: "manifest.json"}),
		"config missing": change(func(f []file) []file { return slices.Delete(f, manifest-1, manifest) }),
		"config is a path": tarOf(t, file{Name: "manifest.json",
			Body: `[{"Config":"/etc/hostname","RepoTags":null,"Layers":[]}]`}),
		"layer missing":   change(func(f []file) []file { return f[1:] }),
		"layers swapped":  change(func(f []file) []file { f[0].Body, f[1].Body = f[1].Body, f[0].Body; return f }),
		"one layer short": change(func(f []file) []file { f[manifest].Body = strings.Replace(f[manifest].Body, `","`, "", 1); return f }),
		"bad tag": change(func(f []file) []file {
			f[manifest].Body = strings.Replace(f[manifest].Body, "web:1", "Web:1:2", 1)
			return f
		}),
		"tag is an ID": change(func(f []file) []file {
			f[manifest].Body = strings.Replace(f[manifest].Body, "web:1", hexOf(id), 1)
			return f
		}),
		"other system": tarOf(t, file{Name: "c", Body: `{"os":"windows","architecture":"amd64","rootfs":{"type":"layers","diff_ids":[]}}`},
			file{Name: "manifest.json", Body: `[{"Config":"c","Layers":[]}]`}),
		"diff ID climbs": tarOf(t, file{Name: "c", Body: `{"os":"linux","rootfs":{"type":"layers","diff_ids":["sha256:../../../../../../../../../../../../../../../../../../../../../../x"]}}`},
			file{Name: "l", Body: "x"}, file{Name: "manifest.json", Body: `[{"Config":"c","Layers":["l"]}]`}),
	} {
		if _, err := s.Load(t.Context(), bytes.NewReader(archive), nil, nil); !errdefs.IsInvalidArgument(err) {
			t.Errorf("%s: %v, want an invalid argument", what, err)
		} else {
			t.Logf("%s: %v", what, err)
		}
		checkTidy(t, s)
	}
	// One bad image among good ones: none of them is kept.
	good, _ := savedMembers(t, "good:1", v1.Config{}, baseLayer(t))
	both := append(good[:len(good)-1], file{Name: "manifest.json", Body: strings.Replace(good[len(good)-1].Body, "]}]", `]},{"Config":"none","Layers":[]}]`, 1)})
	if _, err := s.Load(t.Context(), bytes.NewReader(tarOf(t, both...)), nil, nil); !errdefs.IsInvalidArgument(err) || len(s.List()) != 0 {
		t.Errorf("a bad image after a good one: %v, images %v", err, s.List())
	}
	checkTidy(t, s)
}

// TestLoadLinkedLayers loads an archive of Docker 20.10, which links a layer
// shared by two images.
func TestLoadLinkedLayers(t *testing.T) {
	s := open(t, Config{})
	members, _ := savedMembers(t, "web:1", v1.Config{}, baseLayer(t))
	real := members[0]
	real.Name = "elsewhere/layer.tar"
	members[0] = file{Name: members[0].Name, Kind: tar.TypeSymlink, Link: "../elsewhere/layer.tar"}
	img := load(t, s, tarOf(t, append(members, real)...))
	if got := content(t, mount(t, s, img.ID, "c"), "etc/motd"); got != "hello" {
		t.Errorf("etc/motd is %q", got)
	}
}

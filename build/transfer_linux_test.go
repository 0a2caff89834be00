// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"io"
	"log"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/registry"

	"satld/build/request"
	"satld/image"
	"satld/internal/model/credentials"
)

// An image with its build's cache records saves the steps on another node.
func TestCacheInImage(t *testing.T) {
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	defer server.Close()
	ref, yes := strings.TrimPrefix(server.URL, "http://")+"/made:1", "1"
	build := func(o request.Options, then func(images *image.Store)) (id string) {
		t.Helper()
		images, b := openBuilder(t, t.TempDir(), Config{Networks: noNetworks{}})
		defer closeBuilder(t, images, b)
		var out strings.Builder
		id, err := b.Build(t.Context(), contextOf(t, "FROM scratch\nCOPY file /\nCOPY file /other\n"), o, &out)
		if err != nil {
			t.Fatalf("%v\n%s", err, out.String())
		}
		if cached := strings.Contains(out.String(), "Using cache"); cached != (o.CacheFrom != nil) {
			t.Errorf("cache used: %t\n%s", cached, out.String())
		}
		then(images)
		return id
	}
	build(request.Options{Tags: []string{ref}, Args: map[string]*string{"BUILDKIT_INLINE_CACHE": &yes}}, func(images *image.Store) {
		if _, err := images.Push(t.Context(), ref, credentials.Registry{}, nil); err != nil {
			t.Fatal(err)
		}
	})
	build(request.Options{Tags: []string{"again:1"}, CacheFrom: []string{ref}}, func(images *image.Store) {
		if img, err := images.Get("again:1"); err != nil || len(img.LayerSizes) != 2 {
			t.Errorf("built %+v, %v", img, err)
		}
	})
}

func TestArchivesOutsideRoot(t *testing.T) {
	images, b := openBuilder(t, t.TempDir(), Config{Networks: noNetworks{}})
	defer closeBuilder(t, images, b)
	inner, err := io.ReadAll(contextOf(t, "", [2]string{"a/../../x", ""}))
	if err != nil {
		t.Fatal(err)
	}
	for name, archive := range map[string]io.ReadCloser{
		"context": contextOf(t, "FROM scratch\nCOPY file /\n", [2]string{"../x", ""}),
		"ADD":     contextOf(t, "FROM scratch\nADD *.tar /\n", [2]string{"inner.tar", string(inner)}),
	} {
		if _, err := b.Build(t.Context(), archive, request.Options{}, io.Discard); err == nil || !strings.Contains(err.Error(), `x" is outside of its root`) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

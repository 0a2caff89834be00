// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"context"
	"reflect"
	"slices"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"satld/image"
	"satld/internal/model/credentials"
)

func TestImagePush(t *testing.T) {
	f := newFixture(t)
	withImages(f)
	var pushed []string
	f.images.push = func(ref string, _ credentials.Registry, p image.Progress) (v1.Descriptor, error) {
		pushed = append(pushed, ref)
		p("Pushed", "aaaaaaaaaaaa", 0, 0)
		return v1.Descriptor{Digest: v1.Hash{Algorithm: "sha256", Hex: "c"}, Size: 7}, nil
	}
	code, _, body := f.do(t, "POST", "/images/bb/push?tag=1", "")
	got := lines(t, body)
	if code != 200 || len(got) != 4 || got[0]["status"] != "The push refers to repository [docker.io/library/bb]" || got[1]["status"] != "Pushed" ||
		got[2]["status"] != "1: digest: sha256:c size: 7" || !reflect.DeepEqual(got[3]["aux"], map[string]any{"Tag": "1", "Digest": "sha256:c", "Size": 7.0}) {
		t.Errorf("status %d: %s", code, body)
	}
	f.do(t, "POST", "/images/registry.example.com/nginx/push", "") // all tags
	if want := []string{"bb:1", "registry.example.com/nginx:1"}; !slices.Equal(pushed, want) {
		t.Errorf("pushed %v, want %v", pushed, want)
	}
	if _, _, body := f.do(t, "POST", "/images/bb/push?tag=2", ""); lines(t, body)[1]["error"] != "An image does not exist locally with the tag: bb" {
		t.Errorf("missing tag: %s", body)
	}
}

func TestImagePullAll(t *testing.T) {
	f := newFixture(t)
	f.images.remote = []string{"1", "2"}
	var pulled []string
	f.images.pull = func(_ context.Context, ref string, _ credentials.Registry, p image.Progress) (image.Image, error) {
		pulled = append(pulled, ref)
		p("Pull complete", "aaaaaaaaaaaa", 0, 0)
		return image.Image{}, nil
	}
	if code, _, body := f.do(t, "POST", "/images/create?fromImage=nginx", ""); code != 200 || !slices.Equal(pulled, []string{"nginx:1", "nginx:2"}) {
		t.Errorf("status %d, pulled %v: %s", code, pulled, body)
	}
}

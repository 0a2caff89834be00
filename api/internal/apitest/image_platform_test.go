// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"context"
	"io"
	"net/url"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"satld/image"
	"satld/internal/model/credentials"
)

func TestImageRequestsChoosePlatform(t *testing.T) {
	f := newFixture(t)
	withImages(f)
	done := 0
	f.images.save = func(context.Context, []string, io.Writer) error { done++; return nil }
	f.images.remove = func(context.Context, string, bool) ([]string, []string, error) { done++; return nil, nil, nil }
	f.images.push = func(string, credentials.Registry, image.Progress) (v1.Descriptor, error) {
		done++
		return v1.Descriptor{}, nil
	}
	f.images.load = func(context.Context, io.Reader, image.Progress) ([]image.Image, error) {
		done++
		return []image.Image{bbImage()}, nil
	}
	for _, c := range []struct {
		method, path string
		effects      int
	}{
		{"GET", "bb:1/json?platform=", 0}, {"GET", "bb:1/history?platform=", 0}, {"GET", "get?names=bb:1&platform=", 1},
		{"POST", "bb/push?tag=1&platform=", 1}, {"POST", "load?platform=", 1}, {"DELETE", "bb:1?platforms=", 1},
	} {
		path := "/v1.51/images/" + c.path
		done = 0
		f.refused(t, 400, "invalid platform", c.method, path+url.QueryEscape(`{"os":"linux"}`), "")
		_, _, body := f.do(t, c.method, path+url.QueryEscape(`{"os":"linux","architecture":"arm64"}`), "")
		if done != 0 || !strings.Contains(body, "does not match the specified platform (linux/arm64)") {
			t.Errorf("%s for another platform: %d effects, %s", c.path, done, body)
		}
		body = f.must(t, 200, c.method, path+url.QueryEscape(`{"os":"linux","architecture":"amd64"}`), "")
		if done != c.effects || strings.Contains(body, "errorDetail") {
			t.Errorf("%s: %d effects, %s", c.path, done, body)
		}
	}
}

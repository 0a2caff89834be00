// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"satld/internal/model/credentials"
)

func TestPush(t *testing.T) {
	r := newRegistry(t)
	s := open(t, Config{})
	ref := r.host + "/team/app:1"
	img := load(t, s, saved(t, ref, v1.Config{Cmd: []string{"/x"}}, tarOf(t, file{Name: "a", Body: "one"}), tarOf(t, file{Name: "b", Body: "two"})))
	var mu sync.Mutex
	var said []string
	progress := func(status, id string, _, _ int64) {
		mu.Lock()
		defer mu.Unlock()
		said = append(said, status)
	}
	pushed, err := s.Push(t.Context(), ref, credentials.Registry{}, progress)
	if err != nil {
		t.Fatal(err)
	}
	if n := count(said, "Pushed"); n != 2 {
		t.Errorf("%d layers were pushed, want 2: %q", n, said)
	}
	if got, err := s.Get(ref); err != nil || !slices.Contains(got.RepoDigests, r.host+"/team/app@"+pushed.Digest.String()) {
		t.Errorf("digests %v, %v", got.RepoDigests, err)
	}

	// Another node gets the same image.
	other := open(t, Config{})
	if got, err := other.Pull(t.Context(), ref, "", credentials.Registry{}, nil); err != nil || got.ID != img.ID {
		t.Errorf("pulled %s, %v, want %s", got.ID, err, img.ID)
	}
	if tags, err := other.RemoteTags(t.Context(), r.host+"/team/app", credentials.Registry{}); err != nil || !slices.Equal(tags, []string{"1"}) {
		t.Errorf("tags %v, %v", tags, err)
	}

	// Nothing is uploaded twice.
	said = nil
	if again, err := s.Push(t.Context(), ref, credentials.Registry{}, progress); err != nil || again.Digest != pushed.Digest || count(said, "Layer already exists") != 2 {
		t.Errorf("second push: %s %v, %q", again.Digest, err, said)
	}
	said = nil
	if again, err := other.Push(t.Context(), ref, credentials.Registry{}, progress); err != nil || again.Digest != pushed.Digest || count(said, "Layer already exists") != 2 {
		t.Errorf("push of the pulled image: %s %v, %q", again.Digest, err, said)
	}
	if _, err := s.Push(t.Context(), r.host+"/team/none:1", credentials.Registry{}, nil); err == nil {
		t.Error("an image that does not exist was pushed")
	}
}

func count(list []string, want string) (n int) {
	for _, s := range list {
		if s == want {
			n++
		}
	}
	return n
}

// TestPushRetry checks that a layer is sent again if the registry fails at the end of the upload.
func TestPushRetry(t *testing.T) {
	t.Parallel() // it mostly waits
	r := newRegistry(t)
	var failed atomic.Bool
	r.intercept(func(w http.ResponseWriter, req *http.Request) bool {
		if req.Method != http.MethodPut || !strings.Contains(req.URL.Path, "/blobs/") || failed.Swap(true) {
			return false
		}
		w.WriteHeader(http.StatusServiceUnavailable)
		return true
	})
	s := open(t, Config{})
	ref := r.host + "/app:1"
	img := load(t, s, saved(t, ref, v1.Config{}, tarOf(t, file{Name: "a", Body: strings.Repeat("a", 1<<20)})))
	if _, err := s.Push(t.Context(), ref, credentials.Registry{}, nil); err != nil || !failed.Load() {
		t.Fatalf("push: %v, interrupted: %v", err, failed.Load())
	}
	if got, err := open(t, Config{}).Pull(t.Context(), ref, "", credentials.Registry{}, nil); err != nil || got.ID != img.ID {
		t.Errorf("pulled %s, %v, want %s", got.ID, err, img.ID)
	}
}

func TestPushDenied(t *testing.T) {
	r := newRegistry(t)
	r.intercept(func(w http.ResponseWriter, req *http.Request) bool {
		if req.Method != http.MethodPost {
			return false
		}
		w.WriteHeader(http.StatusForbidden)
		_, _ = w.Write([]byte(`{"errors":[{"code":"DENIED","message":"requested access to the resource is denied"}]}`))
		return true
	})
	s := open(t, Config{})
	ref := r.host + "/app:1"
	load(t, s, saved(t, ref, v1.Config{}, tarOf(t, file{Name: "a"})))
	if _, err := s.Push(t.Context(), ref, credentials.Registry{}, nil); err == nil || !strings.Contains(err.Error(), "denied: requested access to the resource is denied") {
		t.Errorf("got %v", err)
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"path/filepath"
	"testing"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"satld/internal/model/credentials"
)

func TestUserTagged(t *testing.T) {
	repo := newRegistry(t).host + "/app"
	s := open(t, Config{})
	id := load(t, s, saved(t, repo+":1", v1.Config{}, tarOf(t, file{Name: "a", Body: "one"}))).ID
	check := func(after string, err error, want bool) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", after, err)
		}
		s.Close()
		s = open(t, Config{StateDir: filepath.Dir(s.images.dir)})
		if img, err := s.Get(id); err != nil || img.UserTagged != want {
			t.Errorf("after %s: %v, %v", after, img.UserTagged, err)
		}
	}
	check("load", nil, false)
	check("tag", s.Tag(id, repo+":2"), true)
	_, err := s.Push(t.Context(), repo+":1", credentials.Registry{}, nil)
	check("push of another tag", err, true)
	_, err = s.Push(t.Context(), repo+":2", credentials.Registry{}, nil)
	check("push", err, false)
	check("second tag", s.Tag(id, repo+":before-upgrade"), true)
	_, _, err = s.Remove(t.Context(), repo+":before-upgrade", false)
	check("its removal", err, false)
	earlier := s.images.index
	earlier.Supplied = nil
	check("an earlier release", s.images.update(earlier), true)
}

func TestRemoveKeepsOtherDigests(t *testing.T) {
	digests := []string{"docker.io/library/web@" + testID('1'), "docker.io/library/web@" + testID('2')}
	_, untagged, deleted, err := newIndex().add(testID('a'), nil, digests).remove(digests[0], false, nil)
	if err != nil || len(untagged) != 1 || len(deleted) > 0 {
		t.Errorf("untagged %s, deleted %s, %v", untagged, deleted, err)
	}
}

func TestRemoveKeepsParent(t *testing.T) {
	parent, child := testID('b'), testID('c')
	x := testIndex().withParent(child, parent)
	if _, _, _, err := x.remove(parent, true, nil); !errdefs.IsConflict(err) {
		t.Errorf("by ID: %v", err)
	}
	if _, untagged, deleted, err := x.remove("one:1", false, nil); err != nil || len(untagged) != 1 || len(deleted) > 0 {
		t.Errorf("by tag: untagged %s, deleted %s, %v", untagged, deleted, err)
	}
	if _, _, deleted, err := x.drop(child).remove(parent, false, nil); err != nil || len(deleted) != 1 {
		t.Errorf("after its child: deleted %s, %v", deleted, err)
	}
}

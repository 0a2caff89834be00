// SPDX-License-Identifier: BSD-2-Clause

package hostdir

import (
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestInspect(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(os.Mkdir(dir+"/empty", 0o700), os.WriteFile(dir+"/file", nil, 0o600), os.Symlink("gone", dir+"/link")); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]Kind{"": Filled, "/empty": Empty, "/file": File, "/file/x": Missing, "/link": Missing} {
		got := new(Inspector).Inspect(t.Context(), []string{dir + name})[dir+name]
		if got.Kind != want || (got.Inode != "") != (want != Missing) {
			t.Errorf("%s: got %+v, want kind %d", name, got, want)
		}
	}
}

func TestLostFileServerDelaysOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var in Inspector
		for _, want := range []time.Duration{inspectTimeout, 0} {
			begun := time.Now()
			found := in.each(t.Context(), []string{"/nfs", "/srv"}, func(path string) Info {
				if path == "/nfs" {
					<-t.Context().Done()
				}
				return Info{Kind: Filled}
			})
			if took := time.Since(begun); took != want || found["/nfs"].Kind != Unknown || found["/srv"].Kind != Filled {
				t.Errorf("found %v after %v", found, took)
			}
		}
	})
}

// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"fmt"
	"io"
	"log"
	"net/http/httptest"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"satld/test/jailtest"
)

// More is deployed than the quota of the state directory holds. ZFS frees space late, yet only the oldest images go.
func TestImagesMakeWayOnZFS(t *testing.T) {
	jailtest.Require(t)
	dataset, state := jailtest.Dataset(t, 512<<20), t.TempDir()
	run(t, "zfs", "set", "quota=96M", "mountpoint="+state, dataset)
	t.Cleanup(func() { run(t, "zfs", "unmount", "-f", dataset) })
	d := newDaemon(t, func(d *daemon) launcher {
		d.flags = append(d.flags, "--state-dir", state)
		return asChild(d)
	})
	satl := func(line string) {
		t.Helper()
		if out, code := d.satl(line); code != 0 {
			t.Fatalf("satl %s: %s", line, out)
		}
	}
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	defer server.Close()
	ref := func(version int) string { return fmt.Sprint(server.Listener.Addr(), "/shop:", version) }

	satl("service create --detach --no-resolve-image --replicas 0 --name web app:1 /testapp")
	for version := range 13 {
		pushRandom(t, ref(version), 8<<20)
		satl("pull " + ref(version))
		satl("service update --detach --image " + ref(version) + " web")
	}
	for version, kept := range map[int]bool{0: false, 9: true, 12: true} {
		if _, err := d.ImageInspect(t.Context(), ref(version)); (err == nil) != kept {
			t.Errorf("image %d: %v, should exist: %v", version, err, kept)
		}
	}
	logged, err := os.ReadFile(d.logFile())
	jailtest.Must(t, err)
	for _, warning := range []string{"disk is short of space", "cannot wait for the disk"} {
		if strings.Contains(string(logged), warning) {
			t.Error("satld has logged:", warning)
		}
	}

	if _, err := jailtest.Run("dd", "if=/dev/random", "of="+state+"/ballast", "bs=1m", "count=200"); err == nil {
		t.Fatal("the quota has no effect")
	}
	satl("rmi " + ref(12))
	jailtest.Must(t, os.Remove(state+"/ballast"))
}

// pushRandom pushes an image with one file of a size.
func pushRandom(t *testing.T, ref string, size int64) {
	t.Helper()
	img, err := random.Image(size, 1)
	jailtest.Must(t, err)
	config, err := img.ConfigFile()
	jailtest.Must(t, err)
	config.OS, config.Architecture = runtime.GOOS, runtime.GOARCH
	img, err = mutate.ConfigFile(img, config)
	jailtest.Must(t, err)
	tag, err := name.NewTag(ref)
	jailtest.Must(t, err)
	jailtest.Must(t, remote.Write(tag, img))
}

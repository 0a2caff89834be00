// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"satld/test/testutil"
)

// AppImage returns the path of an archive with app:1 and app:2, which contain
// the test server, a shell and the usual commands.
var AppImage = once("app", func() (string, error) {
	img, err := imageOf(addApp, v1.Config{Entrypoint: nil, Cmd: []string{"/app"}, Env: []string{"PATH=/bin"}, WorkingDir: "/tmp"})
	if err != nil {
		return "", err
	}
	second, err := mutate.Config(img, v1.Config{Cmd: []string{"/app"}, Env: []string{"PATH=/bin", "V=2"}, WorkingDir: "/tmp"})
	if err != nil {
		return "", err
	}
	f, err := os.CreateTemp(imageDir(), "image-*.tar")
	if err != nil {
		return "", err
	}
	defer f.Close()
	return f.Name(), tarball.MultiWrite(map[name.Tag]v1.Image{Tag("app:1"): img, Tag("app:2"): second}, f)
})

// Tag parses an image's name, which must be valid.
func Tag(s string) name.Tag {
	t, err := name.NewTag(s)
	if err != nil {
		panic(err)
	}
	return t
}

// Loaded starts a daemon and loads app:1 and app:2.
func Loaded(t *testing.T, extra ...string) *Daemon {
	t.Helper()
	d := NewDaemon(t, extra...)
	d.loadApp()
	return d
}

// loadApp loads app:1 and app:2. Almost every test does, so it saves the start of a CLI.
func (d *Daemon) loadApp() {
	d.T.Helper()
	archive, err := AppImage()
	if err != nil {
		d.T.Fatal(err)
	}
	f, err := os.Open(filepath.Clean(archive))
	if err != nil {
		d.T.Fatal(err)
	}
	resp, err := UnixClient(d.Sock, testutil.Scaled(time.Minute)).Post("http://satl/images/load?quiet=1", "application/x-tar", f) // closes f
	if err != nil {
		d.T.Fatal(err)
	}
	defer resp.Body.Close()
	if out, err := io.ReadAll(resp.Body); err != nil || !bytes.Contains(out, []byte("Loaded image: app:2")) {
		d.T.Fatalf("load the test images: %s: %s, %v", resp.Status, out, err)
	}
}

// NginxImage returns the path of an archive with a real nginx, nginx:e2e.
var NginxImage = packagesImage("nginx", "nginx:e2e")

// PostgresImage returns the path of an archive with PostgreSQL, postgres:17.
var PostgresImage = packagesImage("postgres", "postgres:17")

// MariaDBImage returns the path of an archive with MariaDB, mariadb:10.
var MariaDBImage = packagesImage("mariadb", "mariadb:10")

// SiteImage returns the path of an archive with Caddy, Python, gunicorn and psycopg2, caddy:2.
var SiteImage = packagesImage("site", "caddy:2")

// ReplicatedImage returns the path of an archive with etcd, Patroni, PostgreSQL and Redis, debian:12.
var ReplicatedImage = packagesImage("replicated", "debian:12")

// PHPImage returns the path of an archive with nginx and php-fpm, php:fpm. Only benchmarks use it.
var PHPImage = packagesImage("php", "php:fpm")

var errNoPackages = errors.New("the packages for its image are missing")

// packagesImage returns a function that makes an image from the system's packages once.
func packagesImage(kind, tag string) func() (string, error) {
	return once(kind, func() (string, error) {
		out := filepath.Join(imageDir(), kind+".tar")
		return out, local.writeImage(kind, tag, out)
	})
}

// SkipWithoutPackages skips the test if err says that the packages are not available. Other
// errors fail it.
func SkipWithoutPackages(t *testing.T, err error) {
	t.Helper()
	if err == nil {
		return
	}
	if errors.Is(err, errNoPackages) {
		t.Skipf("SKIPPED: %v", err)
	}
	for _, why := range []string{"apt-", "Unable to locate", "Failed to fetch", "Could not resolve", "Temporary failure"} {
		if strings.Contains(err.Error(), why) {
			t.Skipf("*** SKIPPED: cannot download Debian's packages: %v ***", err)
		}
	}
	t.Fatal(err)
}

// SPDX-License-Identifier: BSD-2-Clause

package compat

import (
	"archive/tar"
	"bytes"
	"io"
	"os"
	"runtime"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

// busybox is the option that gives a container its programs. The image has none, to keep the
// recorded state small.
const busybox = "--mount type=bind,source=/var/lib/busybox,target=/bin/busybox,readonly"

// loadImage loads app:1, whose second layer replaces one file and deletes another.
func (n *node) loadImage() {
	n.t.Helper()
	type file struct{ name, text string }
	img, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{OS: "linux", Architecture: runtime.GOARCH, RootFS: v1.RootFS{Type: "layers"}, Config: v1.Config{
		Env: []string{"PATH=/bin"}, Cmd: []string{"busybox", "sleep", "100000"}, Labels: map[string]string{"version": "1"}, StopSignal: "SIGKILL",
	}})
	check(n.t, err)
	for _, files := range [][]file{{{"app/kept", "lower\n"}, {"app/replaced", "lower\n"}, {"app/deleted", "lower\n"}}, {{"app/replaced", "upper\n"}, {"app/.wh.deleted", ""}}} {
		var data bytes.Buffer
		w := tar.NewWriter(&data)
		check(n.t, w.WriteHeader(&tar.Header{Name: "app/", Typeflag: tar.TypeDir, Mode: 0o755}))
		for _, f := range files {
			check(n.t, w.WriteHeader(&tar.Header{Name: f.name, Mode: 0o644, Size: int64(len(f.text))}))
			_, err := io.WriteString(w, f.text)
			check(n.t, err)
		}
		check(n.t, w.Close())
		layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(data.Bytes())), nil })
		check(n.t, err)
		img, err = mutate.AppendLayers(img, layer)
		check(n.t, err)
	}
	tag, err := name.NewTag("app:1")
	check(n.t, err)
	check(n.t, tarball.WriteToFile(n.path("app.tar"), tag, img))
	n.satl("load", "-i", "app.tar")
}

// script runs a line of arguments with satl, and then last as one more argument if there is one.
func (n *node) script(line string, last ...string) string {
	n.t.Helper()
	return n.satl(slices.Concat(strings.Fields(line), last)...)
}

// populate creates one of everything. Release 9a80fcb has no volumes.
func (n *node) populate(volumes bool) {
	n.t.Helper()
	n.loadImage()
	for file, text := range map[string]string{"password": "open sesame\n", "settings": "color = blue\n"} {
		check(n.t, os.WriteFile(n.path(file), []byte(text), 0o600))
	}
	n.script("secret create --label tier=back password password")
	n.script("config create --label tier=front settings settings")
	n.script("network create -d overlay --attachable --subnet 10.1.2.0/24 --label tier=back wide")
	n.script("network create --subnet 10.99.0.0/24 --label tier=front near")
	n.script("node update --label-add zone=a node1")
	n.script("service create -d --no-resolve-image --name web --network wide -p 8080:80 --secret password --config settings -e MODE=live " +
		"--label com.docker.stack.namespace=shop --container-label com.docker.stack.namespace=shop --label satl.traffic.drain=1s --container-label satl.app.health=true --restart-max-attempts 5 --restart-delay 100ms " +
		"--health-interval 1s --health-timeout 20s --health-start-period 60s --container-label satl.health.tcp=80 " + busybox + " app:1 busybox httpd -f -h /app")
	n.script("service create -d --no-resolve-image --name idle --replicas 0 --limit-memory 64m --constraint node.labels.zone==a app:1")
	n.script("service update -d --no-resolve-image --env-add VERSION=2 idle")
	n.script("run -d --name running --network near -p 8081:80 --tmpfs /scratch --label tier=front " + busybox + " app:1")
	n.script("exec running busybox sh -c", "echo written >/app/own; busybox rm /app/kept")
	n.script("run -d --name exited "+busybox+" app:1 busybox sh -c", "echo first; echo second; exit 3")
	n.script("wait exited")
	n.script("create --name created -e MODE=later " + busybox + " app:1 busybox cat /app/replaced")
	if volumes {
		n.script("volume create --label tier=back data")
		write := "run --rm -v data:/data " + busybox + " app:1 busybox sh -c"
		n.script(write, "echo old >/data/file")
		n.script("volume snapshot data before")
		n.script(write, "echo new >/data/file; busybox chown 70:71 /data/file; busybox chmod 640 /data/file")
		n.script("create --name reader -v data:/data:ro -v /app " + busybox + " app:1 busybox cat /data/file /app/kept")
	}
	n.task()
}

// task waits for the healthy task of the service web, and returns the ID of its container.
func (n *node) task() string {
	n.t.Helper()
	n.await(is("1/1"), "service", "ls", "-f", "name=web", "--format", "{{.Replicas}}")
	return n.await(func(id string) bool { return id != "" }, "ps", "-q", "-f", "health=healthy", "-f", "label=com.docker.swarm.service.name=web")
}

// SPDX-License-Identifier: BSD-2-Clause

//go:build linux

package clients

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"satld/test/clients/internal/sequence"
)

// files builds a layer.
type files struct {
	buf bytes.Buffer
	w   *tar.Writer
	err error
}

func newFiles() *files {
	f := new(files)
	f.w = tar.NewWriter(&f.buf)
	return f
}

func (f *files) add(h tar.Header, content string) {
	if f.err != nil {
		return
	}
	h.Size = int64(len(content))
	if f.err = f.w.WriteHeader(&h); f.err == nil {
		_, f.err = io.WriteString(f.w, content)
	}
}

func (f *files) dir(name string, mode int64) {
	f.add(tar.Header{Name: name + "/", Typeflag: tar.TypeDir, Mode: mode}, "")
}

func (f *files) file(name, content string) {
	f.add(tar.Header{Name: name, Typeflag: tar.TypeReg, Mode: 0o644}, content)
}

func (f *files) script(name, commands string) {
	f.add(tar.Header{Name: name, Typeflag: tar.TypeReg, Mode: 0o755}, "#!/bin/sh\n"+commands+"\n")
}

func (f *files) program(name, path string) {
	data, err := os.ReadFile(path)
	if f.err == nil {
		f.err = err
	}
	f.add(tar.Header{Name: name, Typeflag: tar.TypeReg, Mode: 0o755}, string(data))
}

func (f *files) link(name, target string) {
	f.add(tar.Header{Name: name, Typeflag: tar.TypeSymlink, Linkname: target, Mode: 0o777}, "")
}

func (f *files) layer() (v1.Layer, error) {
	if f.err != nil {
		return nil, f.err
	}
	if err := f.w.Close(); err != nil {
		return nil, err
	}
	return tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(f.buf.Bytes())), nil })
}

// base returns a layer with busybox and what tests expect in Alpine Linux.
func base() (v1.Layer, error) {
	busybox, err := exec.LookPath("busybox")
	if err != nil {
		return nil, err
	}
	applets, err := exec.Command(busybox, "--list").Output()
	if err != nil {
		return nil, err
	}
	f := newFiles()
	for _, name := range []string{"bin", "dev", "etc", "home", "proc", "srv", "sys", "usr", "usr/bin", "usr/local", "usr/local/bin", "var", "var/lib", "var/opt"} {
		f.dir(name, 0o755)
	}
	f.dir("root", 0o700)
	f.dir("tmp", 0o1777)
	f.file("etc/passwd", "root:x:0:0:root:/root:/bin/sh\noperator:x:11:0:operator:/root:/bin/sh\n"+
		"postgres:x:70:70::/var/lib/postgresql:/bin/sh\nnginx:x:101:101::/var/cache/nginx:/sbin/nologin\nweb:x:1000:1000:web:/home:/bin/sh\nnobody:x:65534:65534:nobody:/:/sbin/nologin\n")
	f.file("etc/group", "root:x:0:root\npostgres:x:70:\nnginx:x:101:\nweb:x:1000:\nnobody:x:65534:\n")
	f.program("bin/busybox", busybox)
	for _, applet := range strings.Fields(string(applets)) {
		if applet != "busybox" {
			f.link("bin/"+applet, "/bin/busybox")
		}
	}
	return f.layer()
}

// servers returns a layer with the programs of package standin.
func servers(programs string) (v1.Layer, error) {
	f := newFiles()
	f.program("usr/local/bin/standin", filepath.Join(programs, "standin"))
	for _, name := range []string{"nginx", "postgres", "pg_isready", "redis-server", "redis-cli", "setcap"} {
		f.link("usr/local/bin/"+name, "standin")
	}
	return f.layer()
}

// serverFiles returns a layer with bash and the directories of the servers.
func serverFiles() (v1.Layer, error) {
	f := newFiles()
	f.script("usr/local/bin/bash", `exec sh "$@"`)
	for _, dir := range []string{"data", "var/log", "var/log/nginx", "etc/nginx", "etc/nginx/conf.d", "usr/share", "usr/share/nginx", "usr/share/nginx/html", "var/lib/postgresql", "var/lib/postgresql/data"} {
		f.dir(dir, 0o755)
	}
	f.file("usr/share/nginx/html/index.html", "Welcome to nginx!\n")
	return f.layer()
}

// toolchain returns a layer with the script that stands in for compilers and package managers.
func toolchain() (v1.Layer, error) {
	script, err := os.ReadFile(filepath.Join(dockerfiles, "toolchain"))
	if err != nil {
		return nil, err
	}
	f := newFiles()
	f.add(tar.Header{Name: "usr/local/bin/toolchain", Typeflag: tar.TypeReg, Mode: 0o755}, string(script))
	for _, name := range []string{"addgroup", "adduser", "apk", "apt-get", "go", "gradle", "groupadd", "mvn", "npm", "pip", "useradd", "yarn"} {
		f.link("usr/local/bin/"+name, "toolchain")
	}
	return f.layer()
}

// images returns the images that the registry serves, by name and tag.
func images(programs string) (map[string]v1.Image, error) {
	system, err := base()
	if err != nil {
		return nil, err
	}
	standin, err := servers(programs)
	if err != nil {
		return nil, err
	}
	more, err := serverFiles()
	if err != nil {
		return nil, err
	}
	tools, err := toolchain()
	if err != nil {
		return nil, err
	}
	type set = map[string]struct{}
	list := map[string]v1.Image{}
	for _, i := range []struct {
		names  string
		config v1.Config
		layers []v1.Layer
	}{
		{"alpine:3.10", v1.Config{Cmd: []string{"/bin/sh"}}, nil},
		{"alpine:latest alpine:3", v1.Config{Cmd: []string{"/bin/sh"}}, nil},
		{"busybox:latest busybox:1", v1.Config{Cmd: []string{"sh"}}, nil},
		{"hello-world:latest hello-world:linux", v1.Config{Cmd: []string{"echo", "Hello from Docker!"}}, nil},
		{"nginx:alpine nginx:latest", v1.Config{Cmd: []string{"nginx"}, ExposedPorts: set{"80/tcp": {}}, StopSignal: "SIGQUIT"}, []v1.Layer{standin, more}},
		// These are for the tests of testcontainers-go.
		{"menedev/delayed-nginx:1.15.2", v1.Config{Cmd: []string{"sh", "-c", "sleep 3; exec nginx"}, ExposedPorts: set{"80/tcp": {}}}, []v1.Layer{standin, more}},
		{"bash:5.2.26", v1.Config{Cmd: []string{"bash"}}, []v1.Layer{standin, more}},
		{"postgres:16-alpine", v1.Config{Cmd: []string{"postgres"}, ExposedPorts: set{"5432/tcp": {}}, Volumes: set{"/var/lib/postgresql/data": {}},
			Env: []string{"PGDATA=/var/lib/postgresql/data"}, StopSignal: "SIGINT"}, []v1.Layer{standin, more}},
		{"redis:7-alpine", v1.Config{Cmd: []string{"redis-server"}, ExposedPorts: set{"6379/tcp": {}}, Volumes: set{"/data": {}}, WorkingDir: "/data"}, []v1.Layer{standin, more}},
		// These are for the Dockerfiles of testdata/dockerfiles. Without the servers, they are quick to save.
		{"alpine:3.20", v1.Config{Cmd: []string{"/bin/sh"}}, []v1.Layer{more, tools}},
		{"debian:bookworm-slim", v1.Config{Cmd: []string{"bash"}}, []v1.Layer{more, tools}},
		{"golang:1.22-alpine", v1.Config{Env: []string{"GOPATH=/go"}, WorkingDir: "/go"}, []v1.Layer{more, tools}},
		{"maven:3-eclipse-temurin-21", v1.Config{Cmd: []string{"mvn"}, Entrypoint: []string{"/usr/local/bin/mvn-entrypoint.sh"}}, []v1.Layer{more, tools}},
		{"node:20-alpine node:20", v1.Config{Cmd: []string{"node"}, Env: []string{"NODE_VERSION=20.11.1"}}, []v1.Layer{more, tools}},
		{"python:3.12-slim", v1.Config{Cmd: []string{"python3"}, Env: []string{"LANG=C.UTF-8", "PYTHON_VERSION=3.12.2"}}, []v1.Layer{more, tools}},
		{"company/onbuild:1", v1.Config{Cmd: []string{"node"}, WorkingDir: "/usr/src/app", OnBuild: []string{
			"ARG NODE_ENV=production", "ENV NODE_ENV=$NODE_ENV", "COPY package.json /usr/src/app/", "RUN npm install", "COPY . /usr/src/app"}}, []v1.Layer{more, tools}},
	} {
		names := strings.Fields(i.names)
		i.config.Env = append([]string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}, i.config.Env...)
		release := newFiles() // gives each image an ID of its own
		release.file("etc/image", names[0]+"\n")
		last, err := release.layer()
		if err != nil {
			return nil, err
		}
		img, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{OS: "linux", Architecture: runtime.GOARCH, Config: i.config, RootFS: v1.RootFS{Type: "layers"}})
		if err == nil {
			img, err = mutate.AppendLayers(img, append(append([]v1.Layer{system}, i.layers...), last)...)
		}
		if err != nil {
			return nil, fmt.Errorf("create image %s: %w", names[0], err)
		}
		for _, name := range names {
			list[name] = img
		}
	}
	return list, addWitnesses(list, programs)
}

// addWitnesses adds the images of the differential test, which differ in the file /version.
func addWitnesses(list map[string]v1.Image, programs string) error {
	program := newFiles()
	program.program("witness", filepath.Join(programs, "witness"))
	shared, err := program.layer()
	if err != nil {
		return err
	}
	for _, tag := range sequence.Images {
		version := newFiles()
		version.file("version", "image"+tag+"\n")
		own, err := version.layer()
		if err != nil {
			return err
		}
		if list["witness:"+tag], err = mutate.AppendLayers(list["busybox:1"], shared, own); err != nil {
			return err
		}
	}
	return nil
}

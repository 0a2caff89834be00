// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/client"
)

// dockerfile has five steps, of which two run something.
const dockerfile = `FROM %s
WORKDIR /src
COPY . .
RUN for i in $(seq 1 200); do echo $i > dependency$i; done
RUN cat dependency* *.txt > program && rm dependency*
`

// imageBench measures builds, and the transfer of images from and to a registry on loopback.
type imageBench struct {
	targets  []*target
	buildKit string                                // a docker CLI that can use BuildKit
	dir      string                                // the context
	results  map[string]map[string][]time.Duration // by measurement and daemon
	refused  map[string]string                     // why a daemon refuses the BuildKit client
}

// clients are the ways in which the docker CLI builds, by the value of DOCKER_BUILDKIT.
var clients = map[string]string{"0": "classic client", "1": "BuildKit client"}

const cold, unchanged, push, pull = "five-step build, cold", "five-step build, unchanged", "push of 200 MB", "pull of 200 MB"

// measureImages prints the medians of both daemons. dockerd may be nil; namespace is that of its network.
func measureImages(ctx context.Context, satld, dockerd *target, namespace, buildKit string, rounds int) error {
	dir, err := os.MkdirTemp("", "bench-context-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	b := imageBench{buildKit: buildKit, dir: dir}
	for _, t := range []*target{satld, dockerd} {
		if t == nil {
			continue
		}
		in := ""
		if t == dockerd {
			in = namespace
		}
		if t.registry, err = newRegistry(in); err != nil {
			return err
		}
		b.targets = append(b.targets, t)
	}
	if err := b.run(ctx, rounds); err != nil {
		return err
	}
	b.report()
	return nil
}

func (b *imageBench) run(ctx context.Context, rounds int) error {
	b.results, b.refused = map[string]map[string][]time.Duration{}, map[string]string{}
	if err := b.writeContext(); err != nil {
		return err
	}
	for _, t := range b.targets {
		if err := t.loadLarge(ctx); err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}
	}
	// The daemons take turns, so that other work on the machine affects both.
	for i := range rounds {
		for _, t := range b.targets {
			log.Printf("%s: measuring builds, a push and a pull (%d of %d)", t.name, i+1, rounds)
			for _, kind := range []string{"0", "1"} {
				if err := b.build(ctx, t, kind); err != nil {
					return fmt.Errorf("%s: %w", t.name, err)
				}
			}
			if err := b.transfer(ctx, t); err != nil {
				return fmt.Errorf("%s: %w", t.name, err)
			}
		}
	}
	return nil
}

func (b *imageBench) writeContext() error {
	text := fmt.Sprintf(dockerfile, b.targets[0].image)
	if err := os.WriteFile(filepath.Join(b.dir, "Dockerfile"), []byte(text), 0o644); err != nil {
		return err
	}
	for i := range 100 {
		if err := os.WriteFile(filepath.Join(b.dir, fmt.Sprintf("source%d.txt", i)), []byte(strings.Repeat("source\n", 100)), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// build measures a build without and with the cache. A client that the daemon refuses is left out.
func (b *imageBench) build(ctx context.Context, t *target, kind string) error {
	docker := "docker"
	if kind == "1" {
		docker = b.buildKit
	}
	for _, what := range []string{cold, unchanged} {
		args := []string{"--host", t.api.DaemonHost(), "build", "--quiet", "--network=none", "--tag=built:1", b.dir}
		if what == cold {
			args = append(args, "--no-cache")
		}
		cmd := exec.CommandContext(ctx, docker, args...)
		cmd.Env = append(os.Environ(), "DOCKER_BUILDKIT="+kind)
		begun := time.Now()
		out, err := cmd.CombinedOutput()
		if err != nil && kind == "1" {
			b.refused[t.name] = strings.TrimSpace(string(out))
			return nil
		}
		if err != nil {
			return fmt.Errorf("%v: %w\n%s", args, err, out)
		}
		b.add(what+", "+clients[kind], t, time.Since(begun))
	}
	return nil
}

// transfer pushes the large image to an empty registry, and pulls it again.
func (b *imageBench) transfer(ctx context.Context, t *target) error {
	t.registry.clear()
	name := t.registry.addr + "/large:1"
	if err := t.api.ImageTag(ctx, large, name); err != nil {
		return err
	}
	steps := []struct {
		what string
		run  func() (io.ReadCloser, error)
	}{
		{push, func() (io.ReadCloser, error) {
			return t.api.ImagePush(ctx, name, image.PushOptions{RegistryAuth: "e30="})
		}},
		{pull, func() (io.ReadCloser, error) { return t.api.ImagePull(ctx, name, image.PullOptions{}) }},
	}
	for _, s := range steps {
		begun := time.Now()
		if err := finish(s.run()); err != nil {
			return fmt.Errorf("%s: %w", s.what, err)
		}
		b.add(s.what, t, time.Since(begun))
		if s.what == push {
			for _, ref := range []string{name, large} {
				if _, err := t.api.ImageRemove(ctx, ref, image.RemoveOptions{Force: true}); err != nil {
					return err
				}
			}
		}
	}
	return t.api.ImageTag(ctx, name, large)
}

func (b *imageBench) add(what string, t *target, d time.Duration) {
	if b.results[what] == nil {
		b.results[what] = map[string][]time.Duration{}
	}
	b.results[what][t.name] = append(b.results[what][t.name], d)
}

func (b *imageBench) report() {
	for name, reason := range b.refused {
		fmt.Printf("%s refuses the BuildKit client: %s\n", name, reason)
	}
	w := tabwriter.NewWriter(os.Stdout, 0, 8, 2, ' ', 0)
	defer w.Flush()
	fmt.Fprint(w, "medians\t")
	for _, t := range b.targets {
		fmt.Fprintf(w, "%s\t", t.name)
	}
	fmt.Fprintln(w, "target of satld")
	for _, what := range []string{
		cold + ", " + clients["1"], unchanged + ", " + clients["1"], cold + ", " + clients["0"], unchanged + ", " + clients["0"], push, pull,
	} {
		fmt.Fprintf(w, "%s\t", what)
		for _, t := range b.targets {
			if all := b.results[what][t.name]; len(all) > 0 {
				fmt.Fprintf(w, "%.2f s\t", median(all).Seconds())
			} else {
				fmt.Fprint(w, "refused\t")
			}
		}
		fmt.Fprintln(w, "not slower than dockerd")
	}
}

// finish waits until a daemon has reported the end of a transfer.
func finish(body io.ReadCloser, err error) error {
	if err != nil {
		return err
	}
	defer body.Close()
	return messagesError(body)
}

// loadLarge loads the image that is transferred.
func (t *target) loadLarge(ctx context.Context) error {
	archive, err := largeImage()
	if err != nil {
		return err
	}
	defer archive.Close()
	resp, err := t.api.ImageLoad(ctx, archive, client.ImageLoadWithQuiet(true))
	if err != nil {
		return err
	}
	return finish(resp.Body, nil)
}

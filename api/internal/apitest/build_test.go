// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	gatewayapi "github.com/moby/buildkit/frontend/gateway/pb"

	engine "satld/api"
	"satld/build/request"
	"satld/image"
)

func TestBuildOptions(t *testing.T) {
	builder := &fakeBuilder{}
	f := newFixture(t, func(c *engine.Config) { c.Builder = builder })
	options := func(query string) (got request.Options, err error) {
		builder.build = func(o request.Options, _ io.Writer) (string, error) {
			got = o
			return "sha256:1", nil
		}
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/build?"+query, nil)
		r.Header.Set("X-Registry-Config", base64.URLEncoding.EncodeToString([]byte(
			`{"https://index.docker.io/v1/":{"username":"hub"},"registry.example.com":{"username":"own"}}`)))
		w := httptest.NewRecorder()
		if f.server.ServeHTTP(w, r); w.Code != http.StatusOK {
			err = errors.New(w.Body.String())
		}
		return got, err
	}
	o, err := options("t=a&t=b:2&dockerfile=d/f&target=x&nocache=1&pull=1&rm=0&buildargs=" + url.QueryEscape(`{"A":"1","B":null}`) +
		"&labels=" + url.QueryEscape(`{"l":"v"}`) + "&cachefrom=" + url.QueryEscape(`["c"]`) +
		"&memory=5&cpuquota=6&shmsize=7&networkmode=host&extrahosts=h:1.2.3.4&ulimits=" + url.QueryEscape(`[{"Name":"nofile","Soft":1,"Hard":2}]`))
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(o.Tags, []string{"a:latest", "b:2"}) || o.Dockerfile != "d/f" || o.Target != "x" || !o.NoCache || !o.Pull ||
		*o.Args["A"] != "1" || o.Args["B"] != nil || o.Labels["l"] != "v" || !slices.Equal(o.CacheFrom, []string{"c"}) {
		t.Errorf("options %+v", o)
	}
	if l := o.Limits; l.MemoryBytes != 5 || l.CPUQuota != 6 || o.ShmSize != 7 || o.Network != "host" || o.ExtraHosts[0] != "h:1.2.3.4" || o.Ulimits[0].Name != "nofile" {
		t.Errorf("limits %+v", o)
	}
	for host, want := range map[string]string{"registry-1.docker.io": "hub", "registry.example.com": "own", "other.example.com": ""} {
		if got := o.Auth(host).Username; got != want {
			t.Errorf("user for %s: %q, want %q", host, got, want)
		}
	}
	for query, says := range map[string]string{
		"t=A": "lowercase", "t=scratch": "reserved", "memory=x": "invalid memory", "buildargs=x": "invalid buildargs",
		"platform=plan9/386": "not supported", "squash=1": "squashing", "outputs=x": "outputs", "remote=client-session&version=2": "session", "session=x": "session",
		"securityopt=x": "security options",
	} {
		if _, err := options(query); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: got %v, want %s", query, err, says)
		}
	}
}

func TestBuildOutput(t *testing.T) {
	const step, failure = `{"stream":"#1 FROM x\n"}`, `{"errorDetail":{"code":3,"message":"x failed"},"error":"x failed"}`
	failed := &gatewayapi.ExitError{ExitCode: 3, Err: errors.New("x failed")}
	for _, c := range []struct {
		query string
		err   error
		want  []string
	}{
		{"", nil, []string{step, `{"aux":{"ID":"sha256:1"}}`, `{"stream":"Successfully built 1\n"}`}},
		{"q=1", nil, []string{`{"stream":"sha256:1\n"}`}},
		{"", failed, []string{step, failure}},
		{"q=1", failed, []string{step, failure}},
	} {
		f := newFixture(t, func(cfg *engine.Config) {
			cfg.Builder = &fakeBuilder{build: func(_ request.Options, out io.Writer) (string, error) {
				fmt.Fprint(out, "#1 FROM x\n")
				return "sha256:1", c.err
			}}
		})
		if got, want := f.must(t, 200, "POST", "/build?"+c.query, ""), strings.Join(c.want, "\r\n")+"\r\n"; got != want {
			t.Errorf("got %s\nwant %s", got, want)
		}
	}
}

// docker 20.10 sends an archive in a request of its own, which ends when the build has read it.
func TestBuildUpload(t *testing.T) {
	f := newFixture(t)
	uploaded := make(chan error, 1)
	go func() {
		resp, err := f.Client().Post(f.URL+"/build?version=2&buildid=upload-request:b", "application/x-tar", strings.NewReader("archive"))
		if err == nil {
			err = resp.Body.Close()
		}
		uploaded <- err
	}()
	body := f.must(t, 200, "POST", "/build?version=2&session=s&remote=upload-request&buildid=b&q=1", "")
	if want := `{"stream":"archive\n"}`; !strings.Contains(body, want) {
		t.Errorf("got %s, want %s", body, want)
	}
	if err := <-uploaded; err != nil {
		t.Error(err)
	}
}

// The images of a build's steps: a and b have the parent step, whose parent is base.
func TestParentImages(t *testing.T) {
	id := func(c string) string { return "sha256:" + strings.Repeat(c, 64) }
	history := func(n int) v1.ConfigFile { return v1.ConfigFile{History: make([]v1.History, n)} }
	list := []image.Image{
		{ID: id("a"), Parent: id("5"), RepoTags: []string{"a:1"}, Config: history(3)},
		{ID: id("b"), Parent: id("5"), RepoTags: []string{"b:1"}, Config: history(3)},
		{ID: id("5"), Parent: id("0"), Config: history(2)},
		{ID: id("0"), RepoTags: []string{"base:1"}, Config: history(1)},
	}
	f := newFixture(t)
	f.images.list = func() []image.Image { return list }
	find := func(ref string) int {
		return slices.IndexFunc(list, func(img image.Image) bool { return img.ID == ref || slices.Contains(img.RepoTags, ref) })
	}
	f.images.get = func(ref string) (image.Image, error) {
		if i := find(ref); i >= 0 {
			return list[i], nil
		}
		return image.Image{}, noImage(ref)
	}
	f.images.remove = func(_ context.Context, ref string, _ bool) (untagged, deleted []string, err error) {
		i := find(ref)
		if i < 0 {
			return nil, nil, errdefs.ErrNotFound
		}
		img := list[i]
		list = slices.Delete(slices.Clone(list), i, i+1)
		return img.RepoTags, []string{img.ID}, nil
	}
	count := func(path string) int {
		t.Helper()
		_, _, body := f.do(t, "GET", path, "")
		return strings.Count(body, `"Id":"sha256:`)
	}
	if shown, all := count("/images/json"), count("/images/json?all=1"); shown != 3 || all != 4 {
		t.Errorf("%d images and with -a %d, want 3 and 4", shown, all)
	}
	_, _, body := f.do(t, "GET", "/images/a:1/history", "")
	for _, want := range []string{id("a"), id("5"), id("0")} {
		if !strings.Contains(body, want) {
			t.Errorf("history without %s: %s", want, body)
		}
	}
	ids := func() (out []string) {
		for _, img := range list {
			out = append(out, img.ID[7:8])
		}
		return out
	}
	for _, step := range []struct {
		method, path string
		left         []string
	}{
		{"POST", "/images/prune", []string{"a", "b", "5", "0"}},
		{"DELETE", "/images/a:1", []string{"b", "5", "0"}},
		{"DELETE", "/images/b:1", []string{"0"}},
	} {
		if code, _, body := f.do(t, step.method, step.path, ""); code != 200 || !reflect.DeepEqual(ids(), step.left) {
			t.Errorf("%s %s: %d %s, left %v, want %v", step.method, step.path, code, body, ids(), step.left)
		}
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package projectimage

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/deploy"
)

func imageWith(t *testing.T, keys string) Image {
	t.Helper()
	source, err := compose.Options{Name: "Shop", Dir: t.TempDir(), Files: []string{"-"}}.Find(strings.NewReader("services: {web: {" + keys + "}}"))
	if err != nil {
		t.Fatal(err)
	}
	p, err := source.Load(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	images, err := List(p, nil, Options{})
	if err != nil {
		t.Fatal(err)
	}
	return images[0]
}

func TestChoose(t *testing.T) {
	places := []deploy.Presence{{}, {OnNode: true}, {OnNode: true, Built: true}, {Deployed: true}}
	for keys, want := range map[string][]Action{
		"image: app":                     {Resolve, Resolve, Resolve, Resolve},
		"image: app, pull_policy: never": {Missing, Resolve, Resolve, Resolve},
		"build: .":                       {Build, Resolve, UseBuilt, Build},
		"build: ., image: app":           {PullOrBuild, Resolve, UseBuilt, Resolve},
		"build: ., image: app, pull_policy: always": {PullOrBuild, Resolve, Resolve, Resolve},
		"build: ., image: app, pull_policy: build":  {Build, Build, Build, Build},
	} {
		image := imageWith(t, keys)
		for i, has := range places {
			if got := image.Choose(has, false); got != want[i] {
				t.Errorf("%s with %+v: action %d, want %d", keys, has, got, want[i])
			}
			if builds := image.Choose(has, true) == Build; builds != image.CanBuild() {
				t.Errorf("%s with %+v and --build: builds: %v", keys, has, builds)
			}
		}
	}
}

func TestPullPolicies(t *testing.T) {
	for value, want := range map[string]deploy.PullPolicy{
		"always": {Always: true}, "never": {Never: true}, "missing": deploy.PullMissing, "if_not_present": deploy.PullMissing,
		"daily": {MaxAge: 24 * time.Hour}, "every_1d2h": {MaxAge: 26 * time.Hour}, "refresh, pull_refresh_after: 1h": {MaxAge: time.Hour},
	} {
		if got := imageWith(t, "image: app, pull_policy: "+value).Pull; got != want {
			t.Errorf("%s: got %+v, want %+v", value, got, want)
		}
	}
}

func TestRecipe(t *testing.T) {
	for keys, want := range map[string]string{
		"":                                      "Context:/src File: ",
		"tags: [b], target: t":                  "Target:t Platform: Tags:[shop-web:latest b]",
		"dockerfile: a/B":                       "File:/src/a/B",
		"dockerfile_inline: FROM a":             "File:- Inline:FROM a",
		"ssh: [default]":                        "SSH:[default]",
		"ulimits: {nofile: 9}":                  "nofile=9:9",
		"labels: [a=b]":                         "Labels:map[a:b]",
		"platforms: [linux/arm64]":              "Platform:linux/arm64",
		"platforms: [linux/arm64, linux/amd64]": "builds for one platform",
		"privileged: true, cache_to: [a]":       "services.web.build: satl cannot build with cache_to, privileged",
	} {
		r, err := imageWith(t, "build: {context: /src, "+keys+"}").Recipe()
		if got := fmt.Sprintf("%+v %v", r, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", keys, got, want)
		}
	}
}

func TestCommandWarning(t *testing.T) {
	shell := func(text string) []string { return []string{"/bin/sh", "-c", text} }
	for _, c := range []struct {
		keys string
		argv []string
		want string
	}{
		{"", []string{"python3"}, "only python3"},
		{"", []string{"docker-entrypoint.sh", "node"}, "only node"},
		{"", shell("['a', 'b']"), "not valid JSON"},
		{"", shell("[ 'a', 'b' ]"), "not valid JSON"},
		{"", shell(`["a" "b"]`), "not valid JSON"},
		{"", shell("[ -f a ] && [ -f b ]"), ""},
		{"", shell("[[ -f a ]]"), ""},
		{"", []string{"python3", "app.py"}, ""},
		{"", []string{"nginx"}, ""},
		{", command: app", []string{"python3"}, ""},
		{", tty: true", []string{"bash"}, ""},
	} {
		if got := imageWith(t, "build: ."+c.keys).CommandWarning(c.argv); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%q%s: got %q, want %q", c.argv, c.keys, got, c.want)
		}
	}
}

func TestVolumeWarning(t *testing.T) {
	declared := map[string]struct{}{"/data": {}}
	for _, c := range []struct {
		mount   types.ServiceVolumeConfig
		workDir string
		warns   bool
	}{
		{types.ServiceVolumeConfig{Type: types.VolumeTypeVolume, Source: "v", Target: "/app/"}, "/app", true},
		{types.ServiceVolumeConfig{Type: types.VolumeTypeVolume, Source: "v", Target: "/app/uploads"}, "/app", false},
		{types.ServiceVolumeConfig{Type: types.VolumeTypeVolume, Source: "v", Target: "/data"}, "/data", false},
		{types.ServiceVolumeConfig{Type: types.VolumeTypeBind, Source: "/src", Target: "/app"}, "/app", false},
	} {
		image := imageWith(t, "build: .")
		image.config.Volumes = []types.ServiceVolumeConfig{c.mount}
		if got := image.VolumeWarning(c.workDir, declared); (got != "") != c.warns {
			t.Errorf("%+v: %q", c.mount, got)
		}
	}
}

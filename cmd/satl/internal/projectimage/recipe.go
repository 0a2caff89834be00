// SPDX-License-Identifier: BSD-2-Clause

package projectimage

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/go-units"

	"satld/build/request"
	"satld/internal/model/refusal"
)

// Recipe is the key build in the terms of `satl build`.
type Recipe struct {
	request.Options
	Project string // its directory
	Context string
	File    string // "" for the default, and "-" for Inline
	Inline  string
	Secrets map[string][]byte // by ID
	SSH     []string          // as in the flag --ssh
}

// Recipe returns how to build an image that CanBuild.
func (i Image) Recipe() (Recipe, error) {
	b := i.config.Build
	if err := checkSupported(b); err != nil {
		return Recipe{}, refusal.Refusal{Service: i.Service, Key: "build"}.Errorf("%w", err)
	}
	if len(b.Platforms) > 1 && i.Platform == "" {
		return Recipe{}, refusal.Refusal{Service: i.Service, Key: "build.platforms"}.Errorf("satl builds for one platform: choose it with the key platform")
	}
	r := Recipe{Project: i.project.WorkingDir, Context: b.Context, File: b.Dockerfile, Inline: b.DockerfileInline, Options: request.Options{
		Tags: append([]string{i.Name}, b.Tags...), Target: b.Target, Platform: cmp.Or(i.Platform, cmp.Or(b.Platforms...)),
		Args: map[string]*string{}, Labels: b.Labels, CacheFrom: b.CacheFrom, NoCache: b.NoCache, Pull: b.Pull,
		Network: b.Network, ShmSize: int64(b.ShmSize), ExtraHosts: slices.Sorted(slices.Values(b.ExtraHosts.AsList(":"))),
	}}
	maps.Copy(r.Args, b.Args)
	switch local := filepath.IsAbs(b.Context); {
	case r.Inline != "" && !local:
		return Recipe{}, refusal.Refusal{Service: i.Service, Key: "build"}.Errorf("dockerfile_inline needs a directory as the context")
	case r.Inline != "":
		r.File = "-"
	case r.File != "" && local && !filepath.IsAbs(r.File):
		r.File = filepath.Join(b.Context, r.File)
	}
	for _, name := range slices.Sorted(maps.Keys(b.Ulimits)) {
		u := b.Ulimits[name]
		r.Ulimits = append(r.Ulimits, &units.Ulimit{Name: name, Soft: int64(cmp.Or(u.Single, u.Soft)), Hard: int64(cmp.Or(u.Single, u.Hard))})
	}
	for _, key := range b.SSH {
		r.SSH = append(r.SSH, strings.TrimSuffix(key.ID+"="+key.Path, "="))
	}
	r.Secrets = map[string][]byte{}
	for _, s := range b.Secrets {
		content, err := i.secret(s.Source)
		if err != nil {
			return Recipe{}, refusal.Refusal{Service: i.Service, Key: "build.secrets"}.Errorf("%s: %w", s.Source, err)
		}
		r.Secrets[cmp.Or(s.Target, s.Source)] = content
	}
	return r, nil
}

func checkSupported(b *types.BuildConfig) error {
	used := map[string]bool{
		"additional_contexts": len(b.AdditionalContexts) > 0,
		"cache_to":            len(b.CacheTo) > 0,
		"entitlements":        slices.ContainsFunc(b.Entitlements, func(e string) bool { return e != "network.host" || b.Network != "host" }),
		"isolation":           b.Isolation != "" && b.Isolation != "default",
		"no_cache_filter":     len(b.NoCacheFilter) > 0,
		"privileged":          b.Privileged,
		"provenance":          b.Provenance != "" && b.Provenance != "false",
		"sbom":                b.SBOM != "" && b.SBOM != "false",
	}
	maps.DeleteFunc(used, func(_ string, isUsed bool) bool { return !isUsed })
	if len(used) > 0 {
		return fmt.Errorf("satl cannot build with %s", strings.Join(slices.Sorted(maps.Keys(used)), ", "))
	}
	return nil
}

func (i Image) secret(name string) ([]byte, error) {
	s := i.project.Secrets[name]
	if s.File != "" {
		return os.ReadFile(s.File)
	}
	if s.Environment == "" {
		return nil, errors.New("a build needs a secret from a file or a variable")
	}
	return []byte(s.Content), nil
}

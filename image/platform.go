// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"runtime"
	"slices"
	"strings"

	"github.com/containerd/platforms"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"github.com/tonistiigi/go-archvariant"

	"satld/internal/host/platform"
	"satld/internal/util/fault"
)

// Platforms returns the platforms whose images run here, preferred ones first. FreeBSD also
// runs Linux programs, while linux(4) is loaded.
func Platforms() []ocispec.Platform {
	linux := ocispec.Platform{OS: "linux", Architecture: runtime.GOARCH}
	if platform.OS == "freebsd" {
		return []ocispec.Platform{{OS: "freebsd", Architecture: runtime.GOARCH}, linux}
	}
	return []ocispec.Platform{linux}
}

// ParsePlatform returns the platforms that an image may be for, preferred ones first: the one
// that a client names, or with "" all that run here. It refuses those that do not.
func ParsePlatform(name string) ([]ocispec.Platform, error) {
	if name == "" {
		return Platforms(), nil
	}
	want, err := platforms.Parse(name)
	if err != nil {
		return nil, fault.Invalid("invalid platform %q: %v", name, err)
	}
	if !slices.ContainsFunc(Platforms(), func(own ocispec.Platform) bool { return matches(own, want) }) {
		return nil, fault.NotSupported("images for %s are not supported: this node runs %s", platforms.Format(want), describe(Platforms()))
	}
	return []ocispec.Platform{want}, nil
}

// matches reports whether an image for the platform p is for the wanted one.
func matches(want, p ocispec.Platform) bool {
	p = platforms.Normalize(p)
	return want.OS == p.OS && want.Architecture == p.Architecture && (want.Variant == "" || platforms.Normalize(want).Variant == p.Variant)
}

// describe names platforms in messages: "freebsd/amd64 or linux/amd64".
func describe(all []ocispec.Platform) string {
	var names []string
	for _, p := range all {
		names = append(names, platforms.Format(p))
	}
	return strings.Join(names, " or ")
}

// amd64Level returns the highest variant of amd64 that this CPU runs, "v1" to "v4". Tests replace it.
var amd64Level = archvariant.AMD64Variant

// satisfies is like matches, but without a wanted variant it excludes those that need a newer CPU.
func satisfies(want, p ocispec.Platform) bool {
	p = platforms.Normalize(p)
	tooNew := p.Architecture == "amd64" && p.Variant > amd64Level()
	return matches(want, p) && (want.Variant != "" || !tooNew)
}

// Platform returns the platform that an image is for.
func (img Image) Platform() ocispec.Platform { return platformOf(img.Config) }

func platformOf(c v1.ConfigFile) ocispec.Platform {
	return ocispec.Platform{OS: c.OS, Architecture: c.Architecture, Variant: c.Variant, OSVersion: c.OSVersion}
}

// Native reports whether an image is for a platform that runs here. Others need an emulator.
func (img Image) Native() bool {
	return img.Config.Architecture == "" || slices.ContainsFunc(Platforms(), func(own ocispec.Platform) bool { return satisfies(own, img.Platform()) })
}

// CheckPlatform returns an error if an image is not for the platform that a client names. With ""
// any will do. ref is the name of the image.
func (img Image) CheckPlatform(ref, name string) error { return checkPlatform(img.Config, ref, name) }

func checkPlatform(c v1.ConfigFile, ref, name string) error {
	if name == "" {
		return nil
	}
	want, err := platforms.Parse(name)
	if err != nil {
		return fault.Invalid("invalid platform %q: %v", name, err)
	}
	if have := platformOf(c); !matches(want, have) {
		return fault.NotFound("image with reference %s was found but its platform (%s) does not match the specified platform (%s)",
			ref, platforms.Format(have), platforms.Format(want))
	}
	return nil
}

// runsHere returns an error for images of an operating system that cannot run here. Like Docker,
// it ignores the architecture, because there may be an emulator.
func runsHere(c v1.ConfigFile) error {
	if c.OS == "" || slices.ContainsFunc(Platforms(), func(own ocispec.Platform) bool { return own.OS == c.OS }) {
		return nil
	}
	return fault.Invalid("cannot load %s image on %s", c.OS, platform.OS)
}

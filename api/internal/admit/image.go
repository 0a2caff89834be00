// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"strings"

	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/opencontainers/go-digest"

	"satld/image"
	"satld/internal/host/fstree"
	"satld/internal/util/fault"
)

// Images finds an image by reference, ID or unique prefix of its ID.
type Images interface {
	Get(ref string) (image.Image, error)
}

// LayeredImages are Images whose files can be read.
type LayeredImages interface {
	Images
	Layers(ref string) (fstree.Stack, error)
}

// Image finds an image. If it is missing, the error has Docker's text, because the
// CLI looks for that text.
func Image(images Images, ref string) (image.Image, error) {
	img, err := images.Get(ref)
	if errdefs.IsNotFound(err) {
		return img, fault.NotFound("No such image: %s", familiarTagged(ref))
	}
	return img, err
}

// image finds the image of a new container. If it is missing or for another platform,
// the error has status 404, which makes the CLI pull the image.
func (k *Checker) image(ref, platform string) (image.Image, error) {
	if ref == "" {
		return image.Image{}, fault.Invalid("no image specified")
	}
	img, err := Image(k.Images, ref)
	if err != nil {
		return img, err
	}
	return img, img.CheckPlatform(ref, platform)
}

// familiarTagged returns a reference in its short form with its tag,
// "busybox:latest".
func familiarTagged(ref string) string {
	named, err := reference.ParseDockerRef(ref)
	if err != nil {
		return ref
	}
	return reference.FamiliarString(named)
}

// RepoTag combines the repo and tag parameters into a name in its familiar form. It refuses digests.
func RepoTag(repo, tag string) (string, error) {
	named, err := reference.ParseNormalizedNamed(repo)
	if err != nil {
		return "", fault.Invalid("%v", err)
	}
	if _, ok := named.(reference.Digested); ok {
		return "", fault.Invalid("cannot import digest reference")
	}
	if tag != "" {
		if named, err = reference.WithTag(reference.TrimNamed(named), tag); err != nil {
			return "", fault.Invalid("%v", err)
		}
	}
	if err := checkRepoName(named); err != nil {
		return "", err
	}
	return reference.FamiliarString(reference.TagNameOnly(named)), nil
}

// checkRepoName refuses reserved and ambiguous names.
func checkRepoName(named reference.Named) error {
	switch reference.FamiliarName(named) {
	case "scratch":
		return fault.Forbidden("'scratch' is a reserved name")
	case "sha256":
		return fault.Invalid("refusing to create an ambiguous tag using digest algorithm as name")
	}
	return nil
}

// PullReference combines fromImage and tag, which can be a digest. A name alone means all
// tags.
func PullReference(name, tag string) (reference.Named, error) {
	named, err := reference.ParseNormalizedNamed(strings.TrimSuffix(name, ":"))
	if err != nil {
		return nil, fault.Invalid("%v", err)
	}
	if tag != "" {
		if d, digestErr := digest.Parse(tag); digestErr == nil {
			named, err = reference.WithDigest(reference.TrimNamed(named), d)
		} else {
			named, err = reference.WithTag(reference.TrimNamed(named), tag)
		}
		if err != nil {
			return nil, fault.Invalid("%v", err)
		}
	}
	if reference.FamiliarName(named) == "scratch" {
		return nil, fault.Forbidden("'scratch' is a reserved name")
	}
	return named, nil
}

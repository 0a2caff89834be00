// SPDX-License-Identifier: BSD-2-Clause

package imagebuild

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/opts"
	"github.com/moby/buildkit/session/secrets/secretsprovider"

	"satld/cmd/satl/internal/output"
	"satld/cmd/satl/internal/projectimage"
	"satld/internal/model/refusal"
)

// ProjectBuilder builds the images of a project.
type ProjectBuilder struct {
	Docker               command.Cli
	Args                 []string
	NoCache, Pull, Quiet bool
}

// RecipesOf returns one recipe for each name.
func RecipesOf(images []projectimage.Image) (recipes []projectimage.Recipe, _ error) {
	for _, image := range images {
		r, err := image.Recipe()
		if err != nil {
			return nil, err
		}
		if r.Network, err = Network(r.Network); err != nil {
			return nil, refusal.Refusal{Service: image.Service, Key: "build"}.Errorf("%w", err)
		}
		i := slices.IndexFunc(recipes, func(other projectimage.Recipe) bool { return other.Tags[0] == image.Name })
		if i < 0 {
			recipes = append(recipes, r)
		} else if !reflect.DeepEqual(r, recipes[i]) {
			return nil, refusal.Refusal{Service: image.Service, Key: "build"}.Errorf("another service builds image %s differently: give each its own image", image.Name)
		}
	}
	for _, r := range recipes {
		if err := checkContext(r); err != nil {
			i := slices.IndexFunc(images, func(image projectimage.Image) bool { return image.Name == r.Tags[0] })
			return nil, refusal.Refusal{Service: images[i].Service, Key: "build"}.Errorf("%w", err)
		}
	}
	return recipes, nil
}

// checkContext finds a wrong path before the first build, and in the terms of the file instead of those of `satl build`.
func checkContext(r projectimage.Recipe) error {
	if !filepath.IsAbs(r.Context) { // a URL
		return nil
	}
	if info, err := os.Stat(r.Context); errors.Is(err, os.ErrNotExist) || err == nil && !info.IsDir() {
		return fmt.Errorf("there is no directory %s\nName the directory that has the Dockerfile. Its path starts at the Compose file, as in 'build: .'", r.Context)
	}
	if r.File == "" {
		if _, err := findBuildFile(r.Context); err != nil {
			return fmt.Errorf("%s has no %s\nAdd one, or name the file with the key dockerfile under build", r.Context, buildFiles)
		}
	} else if _, err := os.Stat(r.File); r.File != "-" && errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("there is no file %s\nCorrect the key dockerfile, whose path starts at the context", r.File)
	}
	return nil
}

// BuildAll builds the images in order, and stops at the first failure.
func (b ProjectBuilder) BuildAll(ctx context.Context, recipes []projectimage.Recipe) error {
	for _, r := range recipes {
		if !b.Quiet {
			output.PrintLine(b.Docker.Out(), "Building image %s", r.Tags[0])
		}
		if err := b.build(ctx, r); err != nil {
			return fmt.Errorf("build image %s: %w", r.Tags[0], err)
		}
	}
	return nil
}

func (b ProjectBuilder) build(ctx context.Context, r projectimage.Recipe) error {
	from, err := FindContext(r.Context, r.File, io.NopCloser(strings.NewReader(r.Inline)))
	if err != nil {
		return err
	}
	defer from.Close()
	from.help.Project = r.Project
	maps.Copy(r.Args, opts.ConvertKVStringsToMapWithNil(b.Args))
	r.NoCache, r.Pull = r.NoCache || b.NoCache, r.Pull || b.Pull
	session := Session{Secrets: secretsprovider.FromMap(r.Secrets), SSH: r.SSH, Progress: "auto", Quiet: b.Quiet}
	_, err = session.Build(ctx, b.Docker, r.Options, from)
	return err
}

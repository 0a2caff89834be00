// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"

	"github.com/moby/buildkit/client/llb"
	"github.com/moby/buildkit/frontend/dockerui"
	gateway "github.com/moby/buildkit/frontend/gateway/client"
	"github.com/moby/patternmatcher"
	"github.com/moby/patternmatcher/ignorefile"
)

// classicContext is the option of the frontend that marks a context from a client without BuildKit.
const classicContext = "satl.classic-context"

// hideIgnored returns a frontend that applies .dockerignore to the Dockerfile and to .dockerignore itself. Clients
// without BuildKit leave out all other ignored files, but must send these two. They do not know .containerignore,
// so the frontend applies all of that.
func hideIgnored(build gateway.BuildFunc) gateway.BuildFunc {
	return func(ctx context.Context, c gateway.Client) (*gateway.Result, error) {
		opts := c.BuildOpts().Opts
		if _, ok := opts[classicContext]; !ok {
			return build(ctx, c)
		}
		sent, files, err := readContext(ctx, c)
		if err != nil {
			return nil, fmt.Errorf("reading context: %w", err)
		}
		kept, err := applyDockerignore(ctx, sent, files, cmp.Or(opts["filename"], dockerui.DefaultDockerfileName))
		if errors.Is(err, fs.ErrNotExist) {
			kept, err = applyContainerignore(ctx, sent, files)
		}
		if err != nil {
			return nil, err
		}
		if kept == sent {
			return build(ctx, c)
		}
		return build(ctx, inputsClient{c, map[string]llb.State{
			dockerui.DefaultLocalNameDockerfile: *sent,
			dockerui.DefaultLocalNameContext:    *kept,
		}})
	}
}

// applyDockerignore returns the context without the ignored files that the client had to send.
// The error is fs.ErrNotExist if there is no .dockerignore.
func applyDockerignore(ctx context.Context, sent *llb.State, files gateway.Reference, buildFile string) (*llb.State, error) {
	text, err := dockerui.ReadFile(ctx, files, dockerui.DefaultDockerignoreName)
	if err != nil {
		return nil, fmt.Errorf("reading context: %w", err)
	}
	patterns, err := ignorefile.ReadAll(bytes.NewReader(text))
	if err != nil {
		return nil, fmt.Errorf("invalid .dockerignore: %w", err)
	}
	var remove *llb.FileAction
	for _, name := range []string{buildFile, dockerui.DefaultDockerignoreName} {
		ignored, err := patternmatcher.MatchesOrParentMatches(name, patterns)
		if err != nil {
			return nil, fmt.Errorf("invalid .dockerignore: %w", err)
		}
		if ignored {
			remove = remove.Rm(name, llb.WithAllowNotFound(true))
		}
	}
	if remove == nil {
		return sent, nil
	}
	kept := sent.File(remove, dockerui.WithInternalName("apply .dockerignore"))
	return &kept, nil
}

// applyContainerignore returns the context without the files that its .containerignore names, if it has one.
func applyContainerignore(ctx context.Context, sent *llb.State, files gateway.Reference) (*llb.State, error) {
	text, err := dockerui.ReadFile(ctx, files, containerignore)
	if errors.Is(err, fs.ErrNotExist) {
		return sent, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading context: %w", err)
	}
	patterns, err := ignorefile.ReadAll(bytes.NewReader(text))
	if err != nil {
		return nil, fmt.Errorf("invalid %s: %w", containerignore, err)
	}
	rest := llb.Copy(*sent, "/", "/", &llb.CopyInfo{CopyDirContentsOnly: true, ExcludePatterns: patterns})
	kept := llb.Scratch().File(rest, dockerui.WithInternalName("apply "+containerignore))
	return &kept, nil
}

// readContext returns the files of a build's context, for its steps and for reading.
func readContext(ctx context.Context, c gateway.Client) (files *llb.State, ref gateway.Reference, err error) {
	ui, err := dockerui.NewClient(c)
	if err != nil {
		return nil, nil, err
	}
	if files, err = ui.MainContext(ctx); err != nil {
		return nil, nil, err
	}
	def, err := files.Marshal(ctx, llb.WithCaps(c.BuildOpts().Caps))
	if err != nil {
		return nil, nil, err
	}
	res, err := c.Solve(ctx, gateway.SolveRequest{Definition: def.ToPB()})
	if err != nil {
		return nil, nil, err
	}
	return files, res.Ref, nil
}

// inputsClient gives a frontend other files than those at the context's URL.
type inputsClient struct {
	gateway.Client
	inputs map[string]llb.State
}

// Inputs implements gateway.Client.
func (c inputsClient) Inputs(context.Context) (map[string]llb.State, error) { return c.inputs, nil }

// BuildOpts implements gateway.Client.
func (c inputsClient) BuildOpts() gateway.BuildOpts {
	o := c.Client.BuildOpts()
	o.Opts = maps.Clone(o.Opts)
	delete(o.Opts, dockerui.DefaultLocalNameContext)
	return o
}

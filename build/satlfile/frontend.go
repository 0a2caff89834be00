// SPDX-License-Identifier: BSD-2-Clause

package satlfile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/moby/buildkit/frontend/dockerfile/parser"
	"github.com/moby/buildkit/frontend/gateway/client"
	"github.com/moby/buildkit/solver/errdefs"
	"github.com/moby/buildkit/solver/pb"
	"github.com/opencontainers/go-digest"

	"satld/internal/util/textfile"
)

// ABIArg is the build argument with the ABI of the packages that PKG installs.
const ABIArg = "PKG_ABI"

// Clients show a step with the name that the Dockerfile frontend gives it: RUN ["PKG", "nginx"].
const shownName = "llb.customname"

var (
	installs = regexp.MustCompile(`RUN \["PKG", (.*)\]$`)
	unquoter = strings.NewReplacer(`", "`, " ", `"`, "")
)

// Frontend returns a frontend for Dockerfiles that also builds Satlfiles.
func Frontend(dockerfiles client.BuildFunc) client.BuildFunc {
	return func(ctx context.Context, c client.Client) (*client.Result, error) {
		t := &translator{Client: c, file: cmp.Or(c.BuildOpts().Opts["filename"], "Dockerfile")}
		res, err := dockerfiles(ctx, t)
		for e, at := err, (*errdefs.SourceError)(nil); errors.As(e, &at); e = at.Unwrap() {
			at.Source = &errdefs.Source{Info: t.info(at.Info), Ranges: t.ranges(at.Info, at.Ranges)}
		}
		return res, t.locateEmptyRun(err)
	}
}

// translator is a client that gives the Dockerfile frontend the translation of the build file, and the solver
// the original.
type translator struct {
	client.Client
	file       string
	original   []byte
	translated *Dockerfile // nil until the file is read, and if it needs no translation
}

// Solve implements client.Client.
func (t *translator) Solve(ctx context.Context, req client.SolveRequest) (*client.Result, error) {
	source := req.Definition.GetSource()
	for _, at := range source.GetLocations() {
		for _, l := range at.Locations {
			l.Ranges = t.ranges(source.Infos[l.SourceIndex], l.Ranges)
		}
	}
	for i, info := range source.GetInfos() {
		source.Infos[i] = t.info(info)
	}
	for _, m := range req.Definition.GetMetadata() {
		if name := m.Description[shownName]; installs.MatchString(name) {
			m.Description[shownName] = unquoter.Replace(installs.ReplaceAllString(name, "PKG $1"))
		}
	}
	res, err := t.Client.Solve(ctx, req)
	// The steps of a build have a source. Without one, the frontend reads files.
	if err == nil && res.Ref != nil && len(source.GetInfos()) == 0 && req.Frontend == "" {
		res.Ref = reader{res.Ref, t}
	}
	return res, err
}

// Warn implements client.Client.
func (t *translator) Warn(ctx context.Context, id digest.Digest, msg string, o client.WarnOpts) error {
	o.Range, o.SourceInfo = t.ranges(o.SourceInfo, o.Range), t.info(o.SourceInfo)
	return t.Client.Warn(ctx, id, msg, o)
}

// isTranslated reports whether a report is about the translation.
func (t *translator) isTranslated(info *pb.SourceInfo) bool {
	return t.translated != nil && string(info.GetData()) == string(t.translated.Text)
}

// info returns the original for the translation.
func (t *translator) info(info *pb.SourceInfo) *pb.SourceInfo {
	if !t.isTranslated(info) {
		return info
	}
	return &pb.SourceInfo{Filename: info.Filename, Data: t.original, Definition: info.Definition, Language: info.Language}
}

// ranges returns the lines of the original for those of the translation.
func (t *translator) ranges(info *pb.SourceInfo, of []*pb.Range) []*pb.Range {
	if !t.isTranslated(info) {
		return of
	}
	line := func(p *pb.Position) *pb.Position {
		if n := int(p.GetLine()); n > 0 && n <= len(t.translated.lines) {
			return &pb.Position{Line: int32(t.translated.lines[n-1]), Character: p.Character}
		}
		return p
	}
	var ranges []*pb.Range
	for _, r := range of {
		ranges = append(ranges, &pb.Range{Start: line(r.Start), End: line(r.End)})
	}
	return ranges
}

// reader decodes and translates the build file when the frontend reads it.
type reader struct {
	client.Reference
	t *translator
}

// ReadFile implements client.Reference.
func (r reader) ReadFile(ctx context.Context, req client.ReadRequest) ([]byte, error) {
	text, err := r.Reference.ReadFile(ctx, req)
	if err != nil || !isWhole(text, req.Range) || !strings.EqualFold(req.Filename, r.t.file) {
		return text, err
	}
	if text, err = textfile.Unwrap(text); err != nil {
		return nil, fmt.Errorf("%s: %w", req.Filename, err)
	}
	d, err := Translate(req.Filename, text, r.t.BuildOpts().Opts["build-arg:"+ABIArg])
	if err != nil {
		return nil, withSource(err, &pb.SourceInfo{Filename: req.Filename, Data: text})
	}
	r.t.original, r.t.translated = text, d
	if d == nil {
		return text, nil
	}
	return d.Text, nil
}

// sniffSize is how many bytes the frontend reads to recognize an archive.
const sniffSize = 1024

// isWhole reports whether the frontend asked for a whole file and got it. It limits the size with a range.
func isWhole(text []byte, r *client.FileRange) bool {
	return r == nil || r.Offset == 0 && r.Length > max(len(text), sniffSize)
}

// withSource adds the lines that an error of the parser is about.
func withSource(err error, info *pb.SourceInfo) error {
	at := new(parser.LocationError)
	if !errors.As(err, &at) {
		return err
	}
	s := &errdefs.Source{Info: info}
	for _, lines := range at.Locations {
		for _, l := range lines {
			s.Ranges = append(s.Ranges, &pb.Range{Start: &pb.Position{Line: int32(l.Start.Line)}, End: &pb.Position{Line: int32(l.End.Line)}})
		}
	}
	return errdefs.WithSource(err, s)
}

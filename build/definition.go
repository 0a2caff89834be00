// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/moby/buildkit/solver/pb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// checkDefinitions returns an error if a client's request has a build definition with numbers that BuildKit does not
// check. It would panic later, in goroutines of its own, and end satld. No frontend makes such definitions.
// It also refuses names that would lead out of the build's directories (CVE-2026-33747).
func checkDefinitions(req any) error {
	if r, ok := req.(interface{ GetContainerID() string }); ok && escapes(r.GetContainerID()) {
		return status.Errorf(codes.InvalidArgument, "invalid container ID %q", r.GetContainerID())
	}
	var all []*pb.Definition
	if r, ok := req.(interface{ GetDefinition() *pb.Definition }); ok {
		all = append(all, r.GetDefinition())
	}
	if r, ok := req.(interface{ GetDef() *pb.Definition }); ok {
		all = append(all, r.GetDef())
	}
	if r, ok := req.(interface {
		GetFrontendInputs() map[string]*pb.Definition
	}); ok {
		all = slices.AppendSeq(all, maps.Values(r.GetFrontendInputs()))
	}
	for _, d := range all {
		for _, encoded := range d.GetDef() {
			op := &pb.Op{}
			err := op.Unmarshal(encoded)
			if err == nil {
				err = checkOp(op)
			}
			if err != nil {
				return status.Errorf(codes.InvalidArgument, "invalid build definition: %v", err)
			}
		}
	}
	return nil
}

// escapes reports whether a name leads out of the directory that it is joined to.
func escapes(name string) bool { return !filepath.IsLocal("./" + name) }

func checkOp(op *pb.Op) error {
	for _, in := range op.Inputs {
		if in.Index < 0 {
			return fmt.Errorf("input with the index %d", in.Index)
		}
	}
	switch o := op.Op.(type) {
	case *pb.Op_Merge, *pb.Op_Diff, *pb.Op_Build:
		return fmt.Errorf("operations of type %T are not supported", o)
	case *pb.Op_Source:
		if name := o.Source.GetAttrs()[pb.AttrHTTPFilename]; escapes(name) {
			return fmt.Errorf("download to %q, which is outside of its root", name)
		}
	case *pb.Op_Exec:
		return checkMounts(o.Exec.GetMounts(), len(op.Inputs))
	case *pb.Op_File:
		return checkActions(o.File.GetActions(), len(op.Inputs))
	}
	return nil
}

func checkMounts(mounts []*pb.Mount, inputs int) error {
	for _, m := range mounts {
		if m.Input < -1 || m.Input >= int64(inputs) {
			return fmt.Errorf("mount %s has the input %d of %d", m.Dest, m.Input, inputs)
		}
	}
	return nil
}

// checkActions checks the inputs of actions. They are those of the operation, followed by the results of the actions.
func checkActions(actions []*pb.FileAction, inputs int) error {
	for i, a := range actions {
		available := int64(inputs + i)
		for _, in := range []int64{a.Input, a.SecondaryInput} {
			if in < -1 || in >= available {
				return fmt.Errorf("action %d has the input %d of %d", i, in, available)
			}
		}
		for _, owner := range []*pb.ChownOpt{a.GetCopy().GetOwner(), a.GetMkdir().GetOwner(), a.GetMkfile().GetOwner(), a.GetSymlink().GetOwner()} {
			for _, u := range []*pb.UserOpt{owner.GetUser(), owner.GetGroup()} {
				if n := u.GetByName(); n != nil && n.Input != a.Input && (n.Input < 0 || n.Input >= int64(inputs)) {
					return errors.New("the owner of a file has no image")
				}
			}
		}
		if name := a.GetRm().GetPath(); escapes(name) {
			return fmt.Errorf("removal of %q, which is outside of its root", name)
		}
		if a.GetAction() == nil {
			return errors.New("empty action")
		}
	}
	if !slices.ContainsFunc(actions, func(a *pb.FileAction) bool { return a.Output >= 0 }) {
		return errors.New("no action has a result")
	}
	return nil
}

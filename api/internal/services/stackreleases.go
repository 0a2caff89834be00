// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/model/revision"
	"satld/internal/model/stacks"
	"satld/internal/util/fault"
	"satld/orchestrator"
)

// viewStack calls view with a stack, if it exists.
func (h *Handler) viewStack(name string, view func(*stacks.Stack) error) error {
	err := fault.NotFound("stack %s not found", name)
	h.Cluster.Store().View(func(tx store.ReadTx) {
		if s := stacks.Read(tx, orchestrator.Revisions, name, time.Now()); s.Current() != nil {
			err = view(s)
		}
	})
	return err
}

func (h *Handler) releases(w http.ResponseWriter, r *http.Request) error {
	var out []satl.Release
	err := h.viewStack(httpx.PathVar(r, "name"), func(s *stacks.Stack) error {
		for _, release := range s.Releases {
			out = append(out, renderRelease(s, release))
		}
		return nil
	})
	return httpx.Result(w, out, err)
}

func renderRelease(s *stacks.Stack, r *stacks.Release) satl.Release {
	out := satl.Release{
		Number: r.Number, CreatedAt: r.Created, Outcome: satl.Outcome(r.Outcome), Reason: fault.Line(r.Reason), Returns: r.Returns,
		Current: r == s.Current(), Target: r == s.Target(),
	}
	if out.Current {
		out.Files = map[string][]string{}
		for _, f := range s.Files {
			out.Files[f.Path] = append([]string{}, f.Services...)
		}
	}
	before := s.Before(r)
	if before == nil {
		before = r
	}
	for _, name := range r.Names() {
		shown := satl.ReleasedService{Name: name, Revision: r.Services[name].Revision}
		spec, earlier := s.Spec(r, name), s.Spec(before, name)
		if spec != nil {
			shown.Image = objects.ImageOf(spec.Task)
			shown.SecretIDs, shown.ConfigIDs = fileIDs(spec)
		}
		if _, had := before.Services[name]; !had {
			shown.Changes = []string{"added"}
		} else if spec != nil && earlier != nil {
			shown.Changes = revision.Changes(earlier, spec)
		}
		out.Services = append(out.Services, shown)
	}
	out.Removed = slices.DeleteFunc(before.Names(), func(name string) bool { _, has := r.Services[name]; return has })
	return out
}

// addStacks adds the state of the selected stacks to a status.
func (h *Handler) addStacks(status *satl.Status, selected func(name string) bool) {
	h.Cluster.Store().View(func(tx store.ReadTx) {
		for _, s := range stacks.ReadEach(tx, orchestrator.Revisions, selected, status.At) {
			addStack(status, s)
		}
	})
}

func addStack(status *satl.Status, s *stacks.Stack) {
	r := s.Current()
	ahead, behind := s.Halves()
	status.Stacks = append(status.Stacks, satl.StackStatus{
		Name: s.Name, Release: r.Number, Outcome: satl.Outcome(r.Outcome), Reason: fault.Line(r.Reason), Ahead: ahead, Behind: behind,
		Held: s.Held(),
	})
	if len(ahead) == 0 {
		return
	}
	problem := fmt.Sprintf("stack %s is half released: release %d has reached %s, but not %s. Deploy again",
		s.Name, r.Number, strings.Join(ahead, ", "), strings.Join(behind, ", "))
	if target := s.Target(); target != nil {
		problem += fmt.Sprintf(", or return to release %d with `satl stack rollback %s`", target.Number, s.Name)
	}
	status.Problems = append(status.Problems, fault.Line(problem))
}

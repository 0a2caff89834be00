// SPDX-License-Identifier: BSD-2-Clause

package classic

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/buildkit/frontend/dockerfile/parser"
	"github.com/moby/buildkit/solver/pb"
	"github.com/opencontainers/go-digest"
)

// step is an instruction of a Dockerfile, or an ONBUILD trigger of a base image.
type step struct {
	number string // "Step 2/5"
	text   string
	before *step    // what it builds on, or nil
	inside bool     // it is in a stage, and not its FROM
	args   []string // of its command, if it runs one

	started bool // never set for FROM and for settings such as ENV, which BuildKit does not report
	cached  bool
	shown   bool
}

// plan connects BuildKit's operations with the instructions that they come from.
type plan struct {
	steps map[digest.Digest]*step
	last  *step // of the target stage
}

// newPlan returns the plan of a definition that has a Dockerfile as its source.
func newPlan(def *pb.Definition, target string) (plan, error) {
	file, err := parser.Parse(bytes.NewReader(def.Source.Infos[0].Data))
	if err != nil {
		return plan{}, err
	}
	nodes := file.AST.Children
	steps, ends := stepsOf(nodes)
	p := plan{steps: map[digest.Digest]*step{}, last: ends[strings.ToLower(target)]}
	for _, encoded := range def.Def { // inputs come first
		op, id := &pb.Op{}, digest.FromBytes(encoded)
		if err := op.Unmarshal(encoded); err != nil {
			return plan{}, err
		}
		line := firstLine(def.Source.Locations[id.String()])
		i := slices.IndexFunc(nodes, func(n *parser.Node) bool { return n.StartLine == line })
		if i < 0 || op.GetSource() != nil {
			continue
		}
		s := steps[i]
		if !s.inside { // a trigger has the line of its FROM
			s = &step{number: s.number, before: s, inside: true}
			if i+1 < len(steps) && steps[i+1].inside {
				s.before, steps[i+1].before = steps[i+1].before, s
			}
		}
		s.args, p.steps[id] = op.GetExec().GetMeta().GetArgs(), s
	}
	return p, nil
}

// stepsOf returns a step for each instruction, and the last step of each stage by name. The name "" stands for
// the last stage.
func stepsOf(nodes []*parser.Node) (steps []*step, ends map[string]*step) {
	ends = map[string]*step{}
	var globals *step // the last ARG before the first stage
	stage, inside := "", false
	for i, n := range nodes {
		s := &step{number: fmt.Sprintf("Step %d/%d", i+1, len(nodes)), text: n.Original, before: ends[""], inside: inside}
		if strings.EqualFold(n.Value, "from") && n.Next != nil {
			s.before, s.inside, stage, inside = globals, false, "", true
			if base, ok := ends[strings.ToLower(n.Next.Value)]; ok {
				s.before = base
			}
			if as := n.Next.Next; as != nil && as.Next != nil {
				stage = strings.ToLower(as.Next.Value)
			}
		} else if !inside {
			globals = s
		}
		steps, ends[stage], ends[""] = append(steps, s), s, s
	}
	return steps, ends
}

// firstLine returns where an operation is in the Dockerfile, or 0.
func firstLine(at *pb.Locations) int {
	if all := at.GetLocations(); len(all) > 0 && len(all[0].Ranges) > 0 {
		return int(all[0].Ranges[0].GetStart().GetLine())
	}
	return 0
}

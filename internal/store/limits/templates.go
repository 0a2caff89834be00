// SPDX-License-Identifier: BSD-2-Clause

package limits

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/template/parse"

	"github.com/moby/swarmkit/v2/api"
)

const (
	// templateValue bounds the names and IDs that a template can read.
	templateValue = 512
	// escaped is by how much quoting can lengthen a text: "<" becomes "\u003C".
	escaped = 6
	// unbounded stands for any size that has no bound.
	unbounded = 1 << 40
	// maxWidth is the largest width or precision that package fmt accepts.
	maxWidth = 1e7
)

// checkServiceTemplates checks the fields that SwarmKit expands, which the leader does to
// validate a spec. A few bytes such as {{range 9999999999}}x{{end}} can produce gigabytes.
func checkServiceTemplates(spec *api.ServiceSpec) error {
	return Templates.Check("the templates of service "+spec.Annotations.Name+", at worst,", serviceTemplatesSize(spec))
}

// serviceTemplatesSize returns the most that the templates in a spec add to a task. Above
// Templates, it stops counting.
func serviceTemplatesSize(spec *api.ServiceSpec) (size int64) {
	c := spec.Task.GetContainer()
	if c == nil {
		return 0
	}
	texts := []string{c.Hostname}
	for _, entry := range c.Env {
		_, value, _ := strings.Cut(entry, "=")
		texts = append(texts, value)
	}
	for _, m := range c.Mounts {
		texts = append(texts, m.Source, m.Target)
		if v := m.VolumeOptions; v != nil {
			texts = slices.AppendSeq(texts, maps.Values(v.Labels))
			if v.DriverConfig != nil {
				texts = slices.AppendSeq(texts, maps.Values(v.DriverConfig.Options))
			}
		}
	}
	for _, text := range texts {
		if strings.Contains(text, "{{") && size <= Templates.Bytes {
			size += templateSize(text, spec.Annotations.Labels)
		}
	}
	return size
}

// inputs has the sizes of what the template of a secret or config can read, by function and
// argument. The argument "" stands for the largest.
type inputs map[string]map[string]int64

func (in inputs) add(function, name string, size int64) {
	for _, key := range []string{name, ""} {
		in[function][key] = max(in[function][key], size)
	}
}

// size returns the size of what a call reads, 0 for other functions.
func (in inputs) size(function string, args []parse.Node) float64 {
	name := ""
	if len(args) == 1 && args[0].Type() == parse.NodeString {
		name = args[0].(*parse.StringNode).Text
	}
	return float64(in[function][name])
}

// templateSize returns an upper bound of what a template allocates, given the labels of its
// service. A trial run would miss the branches that other tasks take.
func templateSize(text string, labels map[string]string) int64 {
	return templateSizeWith(text, labels, nil, Templates)
}

// templateSizeWith is like templateSize for a template with inputs. It stops counting above limit.
func templateSizeWith(text string, labels map[string]string, read inputs, limit Limit) int64 {
	b := &templateBound{read: read, limit: limit, defined: map[string]*parse.Tree{}, labels: float64(len(labels)), value: templateValue}
	for key, value := range labels {
		b.value += float64(len(key) + len(value) + 2)
	}
	tree := parse.New("expansion") // SwarmKit's name, by which it can call itself
	tree.Mode = parse.SkipFuncCheck
	if _, err := tree.Parse(text, "", "", b.defined); err != nil {
		return 0 // it cannot run; SwarmKit reports why
	}
	b.call(tree.Name)
	return int64(min(b.total, unbounded))
}

// templateBound walks a template along all branches, until the total exceeds the limit. Sizes
// are floats so that they cannot wrap around.
type templateBound struct {
	defined map[string]*parse.Tree
	read    inputs
	limit   Limit
	labels  float64 // how many there are
	value   float64 // the largest that a field, a variable or dot may have
	total   float64
}

func (b *templateBound) exceeded() bool { return b.total > float64(b.limit.Bytes) }

func (b *templateBound) call(name string) {
	b.total += templateValue // ends a recursion
	if tree := b.defined[name]; tree != nil {
		b.list(tree.Root)
	}
}

func (b *templateBound) list(list *parse.ListNode) {
	b.total++ // ends an empty loop
	for i := 0; list != nil && i < len(list.Nodes) && !b.exceeded(); i++ {
		b.total++
		switch n := list.Nodes[i].(type) {
		case *parse.TextNode:
			b.total += float64(len(n.Text))
		case *parse.ActionNode:
			b.pipe(n.Pipe)
		case *parse.IfNode:
			b.pipe(n.Pipe)
			b.branches(&n.BranchNode, 1)
		case *parse.WithNode:
			b.keep(b.pipe(n.Pipe))
			b.branches(&n.BranchNode, 1)
		case *parse.RangeNode:
			b.branches(&n.BranchNode, b.rounds(n.Pipe))
		case *parse.TemplateNode:
			b.keep(b.pipe(n.Pipe))
			b.call(n.Name)
		}
	}
}

func (b *templateBound) keep(size float64) { b.value = max(b.value, size) }

func (b *templateBound) branches(n *parse.BranchNode, rounds float64) {
	for ; rounds > 0 && !b.exceeded(); rounds-- {
		b.list(n.List)
	}
	b.list(n.ElseList)
}

// rounds bounds how often a range repeats. It knows numbers and the service's labels.
func (b *templateBound) rounds(p *parse.PipeNode) float64 {
	if len(p.Cmds) == 1 && len(p.Cmds[0].Args) == 1 {
		over := p.Cmds[0].Args[0]
		if n, ok := over.(*parse.NumberNode); ok {
			return n.Float64
		}
		if over.Type() != parse.NodeChain && strings.HasSuffix(over.String(), ".Labels") {
			return max(b.labels, 1)
		}
	}
	b.total = unbounded
	return 0
}

// pipe returns the size of a pipeline's result.
func (b *templateBound) pipe(p *parse.PipeNode) (size float64) {
	if p == nil {
		return 0
	}
	for _, c := range p.Cmds {
		for _, arg := range c.Args {
			size += b.argument(arg)
		}
		if f, ok := c.Args[0].(*parse.IdentifierNode); ok {
			size = result(f.Ident, c.Args[1:], size) + b.read.size(f.Ident, c.Args[1:])
		}
		size = min(size, unbounded)
		b.total += size
	}
	if len(p.Decl) > 0 {
		b.keep(size)
	}
	return size
}

func (b *templateBound) argument(arg parse.Node) float64 {
	switch n := arg.(type) {
	case *parse.PipeNode:
		return b.pipe(n)
	case *parse.ChainNode:
		return b.argument(n.Node)
	case *parse.FieldNode, *parse.VariableNode, *parse.DotNode:
		return b.value
	}
	return float64(len(arg.String()))
}

var (
	verb  = regexp.MustCompile(`%[^a-zA-Z%]*.?`)
	width = regexp.MustCompile(`\d+|\*`)
)

// result returns the size of a function's result, given that of all its arguments.
func result(function string, args []parse.Node, size float64) float64 {
	switch function {
	case "html", "js", "urlquery":
		return size * escaped
	case "join":
		return size * float64(max(len(args), 1))
	case "printf":
		if len(args) == 0 || args[0].Type() != parse.NodeString {
			return unbounded
		}
		factor := 1.0
		for _, v := range verb.FindAllString(args[0].(*parse.StringNode).Text, -1) {
			if v != "%s" && v != "%v" {
				factor += escaped // it may quote an argument, or repeat one
			}
			for _, text := range width.FindAllString(v, -1) {
				n, err := strconv.ParseFloat(text, 64)
				if err != nil {
					n = maxWidth // that of an argument
				}
				factor += n // each element of a map is padded
			}
		}
		return size * factor
	}
	return size
}

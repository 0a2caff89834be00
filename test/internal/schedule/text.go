// SPDX-License-Identifier: BSD-2-Clause

package schedule

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

const header = "cluster managers=%d workers=%d seed=%d"

// String returns the text that Parse reads.
func (s Schedule) String() string {
	lines := []string{fmt.Sprintf(header, s.Managers, s.Workers, s.Seed)}
	for _, step := range s.Steps {
		lines = append(lines, step.String())
	}
	return strings.Join(lines, "\n") + "\n"
}

func (s Step) String() string {
	words := []string{s.Op.String()}
	if s.Task != 0 {
		words = append(words, fmt.Sprintf("%s.%d", s.Service, s.Task))
	} else if s.Service != "" {
		words = append(words, s.Service)
	}
	for _, n := range []Node{s.Node, s.Peer} {
		if n != 0 {
			words = append(words, n.String())
		}
	}
	if s.For != 0 {
		words = append(words, s.For.String())
	}
	for _, c := range s.Settings {
		words = append(words, c.String())
	}
	return strings.Join(words, " ")
}

// String returns the node's host name.
func (n Node) String() string {
	if n == Leader {
		return "leader"
	}
	return "n" + strconv.Itoa(int(n))
}

func (c Setting) String() string {
	if names := valueNames[c.Field]; names != nil {
		return fieldNames[c.Field] + "=" + names[c.Value]
	}
	return fieldNames[c.Field] + "=" + strconv.Itoa(c.Value)
}

// String returns the text that ParseService reads.
func (s Service) String() string {
	var words []string
	for f, v := range s {
		if v != 0 {
			words = append(words, Setting{Field(f), v}.String())
		}
	}
	return strings.Join(words, " ")
}

// ParseService reads the fields that are set.
func ParseService(text string) (s Service, err error) {
	for word := range strings.FieldsSeq(text) {
		c, err := parseSetting(word)
		if err != nil {
			return s, err
		}
		s = s.With(c)
	}
	return s, nil
}

// Parse reads a schedule. Comments begin with #.
func Parse(text string) (s Schedule, err error) {
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		switch words := strings.Fields(line); {
		case len(words) == 0:
		case s.Managers == 0:
			_, err = fmt.Sscanf(strings.TrimSpace(line), header, &s.Managers, &s.Workers, &s.Seed)
		default:
			err = s.parseStep(words)
		}
		if err != nil {
			return s, fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	if s.Managers < 1 {
		return s, fmt.Errorf("a schedule begins with %q, and needs a manager", header)
	}
	return s, nil
}

func (s *Schedule) parseStep(words []string) error {
	step := Step{Op: Op(slices.Index(opNames, words[0]))}
	if step.Op < 0 {
		return fmt.Errorf("unknown step %q", words[0])
	}
	for _, word := range words[1:] {
		if err := step.parseWord(word); err != nil {
			return fmt.Errorf("%s: %w", word, err)
		}
	}
	if !s.hasNodesOf(step) {
		return fmt.Errorf("%v: no such node", step)
	}
	s.Steps = append(s.Steps, step)
	return nil
}

func (s Schedule) hasNodesOf(step Step) bool {
	return int(max(step.Node, step.Peer)) <= s.Managers+s.Workers
}

func (s *Step) parseWord(word string) (err error) {
	node := &s.Node
	if s.Node != 0 || s.Task != 0 {
		node = &s.Peer
	}
	switch name, task, isTask := strings.Cut(word, "."); {
	case strings.Contains(word, "="):
		var c Setting
		c, err = parseSetting(word)
		s.Settings = append(s.Settings, c)
	case slices.Contains(Services, name):
		if s.Service = name; isTask {
			s.Task, err = strconv.Atoi(task)
		}
	case word == Leader.String():
		*node = Leader
	case word[0] == 'n':
		_, err = fmt.Sscanf(word, "n%d", node)
	default:
		s.For, err = time.ParseDuration(word)
	}
	return err
}

func parseSetting(word string) (c Setting, err error) {
	name, value, _ := strings.Cut(word, "=")
	if c.Field = Field(slices.Index(fieldNames, name)); c.Field < 0 {
		return c, fmt.Errorf("unknown field %q", name)
	}
	if names := valueNames[c.Field]; names == nil {
		c.Value, err = strconv.Atoi(value)
	} else if c.Value = slices.Index(names, value); c.Value < 0 {
		err = fmt.Errorf("%s is one of %v", name, names)
	}
	return c, err
}

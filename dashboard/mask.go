// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/internal/host/program"
	"satld/internal/util/escape"
)

const (
	// shortestValue is the length from which values are masked. Shorter ones, such as "true" and "8080", are
	// common in any text.
	shortestValue = 6
	// pieceLength is the length from which parts of a value are masked too, because quotes are cut off and
	// split into lines.
	pieceLength = 12
	masked      = program.Masked
	// maskLifetime only bounds the memory: a mask is valid until its service changes.
	maskLifetime = 10 * time.Minute
)

// mask hides a service's environment in what its tasks have printed.
type mask struct {
	pieces map[string]bool // masked anywhere
	starts map[string]bool // masked at the end of a text
	tasks  map[string]bool // whose specs it covers, by ID
	err    error           // why the environment is not known; all text is then withheld
}

// maskOf returns the mask for all specs of a service that the cluster still has.
func (d *dashboard) maskOf(ctx context.Context, s satl.Diagnosis) mask {
	key := fmt.Sprint(s.ID, " ", s.Version)
	if r := s.Rollout; r != nil { // a rollback returns to an old version, with tasks of a newer spec
		key += fmt.Sprint(" ", r.State, r.Started.UnixNano())
	}
	return d.masks.get(key, func() (mask, time.Duration) {
		var service swarm.Service
		if err := d.API(ctx, "/services/"+s.ID, &service); err != nil {
			return mask{err: err}, 0
		}
		var tasks []swarm.Task
		if err := d.API(ctx, "/tasks?filters="+url.QueryEscape(`{"service":{"`+s.ID+`":true}}`), &tasks); err != nil {
			return mask{err: err}, 0
		}
		m := mask{pieces: map[string]bool{}, starts: map[string]bool{}, tasks: map[string]bool{}}
		m.addSpec(service.Spec.TaskTemplate.ContainerSpec)
		if service.PreviousSpec != nil {
			m.addSpec(service.PreviousSpec.TaskTemplate.ContainerSpec)
		}
		for _, t := range tasks {
			m.addSpec(t.Spec.ContainerSpec)
			m.tasks[t.ID] = true
		}
		return m, maskLifetime
	})
}

// addSpec adds the environment of a spec, which may be nil, the headers of its probe, and what errors quote of its commands.
func (m mask) addSpec(c *swarm.ContainerSpec) {
	if c == nil {
		return
	}
	for _, variable := range c.Env {
		_, value, _ := strings.Cut(variable, "=")
		m.add(value)
		if u, err := url.Parse(value); err == nil {
			password, _ := u.User.Password()
			m.add(password)
		}
	}
	for name, value := range c.Labels {
		if (strings.HasPrefix(name, "satl.health.") || strings.HasPrefix(name, "satl.ready.")) && strings.Contains(name, ".header.") {
			m.add(value)
		}
		var argv []string
		if strings.HasPrefix(name, "satl.") && json.Unmarshal([]byte(value), &argv) == nil {
			m.addProgram(argv)
		}
	}
	m.addProgram(c.Command)
	m.addProgram(c.Args)
	if h := c.Healthcheck; h != nil && len(h.Test) > 0 && h.Test[0] == "CMD" {
		m.addProgram(h.Test[1:])
	}
}

// addProgram adds the arguments and variables that a command has in the place of its program's name. The error of
// the failed exec quotes that name.
func (m mask) addProgram(argv []string) {
	if len(argv) == 0 {
		return
	}
	name := strings.TrimSpace(argv[0])
	head, rest := program.Split(name)
	if rest == "" {
		return
	}
	if len(rest) < shortestValue {
		rest = name
	}
	quoted := strconv.Quote(rest) // as runc prints it
	m.add(rest)
	m.add(quoted[1 : len(quoted)-1])
	if strings.HasSuffix(head, "=") { // nodes up to 0.5.0 report the first word as the program
		m.add(strings.Fields(name)[0])
	}
}

// add adds each line of a value, also in the form in which diagnoses quote it.
func (m mask) add(value string) {
	for line := range strings.Lines(value + "\n" + escape.Line(value)) {
		line = strings.TrimSpace(line)
		n := min(len(line), pieceLength)
		for i := 0; n >= shortestValue && i+n <= len(line); i++ {
			m.pieces[line[i:i+n]] = true
		}
		for i := shortestValue; i < n; i++ {
			m.starts[line[:i]] = true
		}
	}
}

// text returns a task's text without the values, and with its control characters escaped.
func (m mask) text(text string) string {
	if m.err != nil && text != "" {
		return "(withheld, because the service's environment cannot be read: " + escape.Line(m.err.Error()) + ")"
	}
	text = strings.TrimRight(text, " \t\r\n")
	var out strings.Builder
	hiddenTo := -1
	for i := range len(text) {
		for end := i + shortestValue; end <= min(i+pieceLength, len(text)); end++ {
			if piece := text[i:end]; m.pieces[piece] || end == len(text) && m.starts[piece] {
				if i > hiddenTo {
					out.WriteString(masked)
				}
				hiddenTo = max(hiddenTo, end)
			}
		}
		if i >= hiddenTo {
			out.WriteByte(text[i])
		}
	}
	return escape.Text(out.String())
}

func (m mask) lines(lines []string) (out []string) {
	for _, line := range lines {
		out = append(out, m.text(line))
		if m.err != nil {
			break
		}
	}
	return out
}

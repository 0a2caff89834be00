// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/internal/host/program"
	"satld/internal/util/escape"
	"satld/internal/util/redact"
)

// maskLifetime only bounds the memory: a mask is valid until its service changes.
const maskLifetime = 10 * time.Minute

// mask hides a service's environment and secrets, and the passwords of connection strings, in what its tasks have printed.
type mask struct {
	values    redact.Values
	secretIDs []string
	secretsIn func(text string) []redact.Span // nil until withSecrets
	tasks     map[string]bool                 // whose specs it covers, by ID
	err       error                           // why the values are not known; all text is then withheld
}

// maskOf returns the mask for all specs of a service that the cluster still has.
func (d *dashboard) maskOf(ctx context.Context, s satl.Diagnosis) mask {
	key := fmt.Sprint(s.ID, " ", s.Version)
	if r := s.Rollout; r != nil { // a rollback returns to an old version, with tasks of a newer spec
		key += fmt.Sprint(" ", r.State, r.Started.UnixNano())
	}
	return d.masks.get(key, func() (mask, time.Duration) {
		var service swarm.Service
		if err := d.get(ctx, "/services/"+s.ID, &service); err != nil {
			return mask{err: err}, 0
		}
		var tasks []swarm.Task
		if err := d.get(ctx, "/tasks?filters="+url.QueryEscape(`{"service":{"`+s.ID+`":true}}`), &tasks); err != nil {
			return mask{err: err}, 0
		}
		m := mask{tasks: map[string]bool{}}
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

// withSecrets returns a mask that also hides secrets. Their content never leaves the managers, so it sends them
// the texts that use passes through the mask, in one request.
func (d *dashboard) withSecrets(ctx context.Context, m mask, use func(mask)) mask {
	if len(m.secretIDs) == 0 {
		return m
	}
	search, index := satl.SecretSearch{IDs: m.secretIDs}, map[string]int{}
	m.secretsIn = func(text string) []redact.Span {
		if _, listed := index[text]; !listed {
			index[text] = len(search.Texts)
			search.Texts = append(search.Texts, []byte(text))
		}
		return nil
	}
	use(m)
	var found []satl.SecretQuotes
	if len(search.Texts) > 0 {
		m.err = d.API(ctx, "/satl/v1/secrets/find", search, &found)
	}
	if errdefs.IsNotFound(m.err) {
		m.err = errors.New("this release of satld cannot mask secrets")
	}
	m.secretsIn = func(text string) (spans []redact.Span) {
		i, listed := index[text]
		if !listed || i >= len(found) {
			return []redact.Span{{End: len(text)}} // nothing has checked it
		}
		for _, s := range found[i].Spans {
			spans = append(spans, redact.Span(s))
		}
		return spans
	}
	return m
}

// addSpec adds the environment and the secrets of a spec, which may be nil, the headers of its probe, the passwords in its
// commands, and what errors quote of these.
func (m *mask) addSpec(c *swarm.ContainerSpec) {
	if c == nil {
		return
	}
	for _, variable := range c.Env {
		_, value, _ := strings.Cut(variable, "=")
		m.values.Add(value)
	}
	for _, s := range c.Secrets {
		if !slices.Contains(m.secretIDs, s.SecretID) {
			m.secretIDs = append(m.secretIDs, s.SecretID)
		}
	}
	for name, value := range c.Labels {
		if (strings.HasPrefix(name, "satl.health.") || strings.HasPrefix(name, "satl.ready.")) && strings.Contains(name, ".header.") {
			m.values.Add(value)
		}
		var argv []string
		if strings.HasPrefix(name, "satl.") && json.Unmarshal([]byte(value), &argv) == nil {
			m.addProgram(argv)
		}
	}
	m.addProgram(c.Command)
	m.addProgram(c.Args)
	words := slices.Concat(c.Command, c.Args)
	if h := c.Healthcheck; h != nil && len(h.Test) > 0 {
		words = append(words, h.Test...)
		if h.Test[0] == "CMD" {
			m.addProgram(h.Test[1:])
		}
	}
	for _, word := range words {
		m.values.AddPasswords(word)
	}
}

// addProgram adds the arguments and variables that a command has in the place of its program's name. The error of
// the failed exec quotes that name.
func (m *mask) addProgram(argv []string) {
	if len(argv) == 0 {
		return
	}
	name := strings.TrimSpace(argv[0])
	head, rest := program.Split(name)
	if rest == "" {
		return
	}
	if len(rest) < redact.ShortestValue {
		rest = name
	}
	quoted := strconv.Quote(rest) // as runc prints it
	m.values.Add(rest)
	m.values.Add(quoted[1 : len(quoted)-1])
	if strings.HasSuffix(head, "=") { // nodes up to 0.5.0 report the first word as the program
		m.values.Add(strings.Fields(name)[0])
	}
}

// text returns a task's text without the values, and with its control characters escaped.
func (m mask) text(text string) string {
	if text = strings.TrimRight(text, " \t\r\n"); text == "" {
		return ""
	}
	if m.err != nil {
		return "(withheld, because it cannot be masked: " + escape.Line(m.err.Error()) + ")"
	}
	spans := slices.Concat(m.values.Find(text), redact.Passwords(text))
	if m.secretsIn != nil {
		spans = append(spans, m.secretsIn(text)...)
	}
	return escape.Text(redact.Hide(text, spans, program.Masked))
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

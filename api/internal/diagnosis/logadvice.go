// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/apps"
	"satld/api/satl"
	"satld/healthcheck"
	"satld/internal/model/replica"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
)

var (
	// refusal matches how programs word ECONNREFUSED.
	refusal = regexp.MustCompile(`(?i)refused|(?:failed to|can't|cannot|could not) connect`)
	// loopback matches a name of the task itself.
	loopback = regexp.MustCompile(`\blocalhost\b|\b127\.0\.0\.1\b|(?:^|[^\w:])::1\b`)
	// loopbackPort matches that with a port, as in localhost:5432 or "localhost" (127.0.0.1), port 5432.
	loopbackPort = regexp.MustCompile(`(?:` + loopback.String() + `)(?:\]?:|['")]*,? port[ =])(\d{1,5})\b`)
	// notInstalled matches how interpreters, linkers and shells say that they lack code.
	notInstalled = regexp.MustCompile(`(?i)no module named|cannot find (?:module|package)|cannot load such file|can't locate \S+ in @INC|` +
		`ClassNotFoundException|NoClassDefFoundError|loading shared librar|cannot open shared object|shared object \S+ not found|` +
		`command not found|executable file not found|sh: (?:(?:line )?\d+: )?(?:exec: )?(?:line \d+: )?\S+: not found`)
)

// wholeLog returns a sentence with the command that shows the log.
func (in Input) wholeLog() string {
	return command("service", "logs", in.name()) + " shows the whole log."
}

// withLog puts the step that a task's log suggests before the advice of its problem.
func (in Input) withLog(p *satl.Problem, e healthcheck.Evidence) *satl.Problem {
	if e.Console == nil || p.Kind != satl.Exits && p.Kind != satl.ProbeFails {
		return p
	}
	var step string
	switch port := refusedAtHome(e); {
	case notInstalled.MatchString(complaintIn(stderrLast(e.Console))):
		step = "Its log says that a module, library or program is missing. Unless the name is wrong, add it to the image, and " + in.words().Rebuild() + "."
	case len(in.servers[port]) > 0:
		names := strings.Join(in.servers[port], " or ")
		step = fmt.Sprintf("It connects to port %d of localhost, which is the task itself, but %s listens on that port. Use the host name %[2]s instead%s.",
			port, names, in.loopbackVariables())
	default:
		return p
	}
	p.Advice = fault.Line(step) + " If that is not the reason: " + p.Advice
	return p
}

// refusedAtHome returns the port of its own loopback that a task has last failed to connect to, and on which it does not listen, or 0.
func refusedAtHome(e healthcheck.Evidence) uint16 {
	if e.Console == nil {
		return 0
	}
	for _, line := range slices.Backward(matching(e.Console.Lines, refusal)) {
		m := loopbackPort.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		port, err := strconv.ParseUint(m[1], 10, 16)
		if err == nil && !slices.ContainsFunc(e.Listening, func(l healthcheck.Listener) bool { return uint64(l.Port) == port }) {
			return uint16(port)
		}
	}
	return 0
}

// loopbackVariables returns the end of a sentence that names the variables with an address of the loopback, or "".
// Their values may hold a password.
func (in Input) loopbackVariables() string {
	var names []string
	for _, variable := range in.Service.Spec.Task.GetContainer().Env {
		if name, value, _ := strings.Cut(variable, "="); loopback.MatchString(value) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return ", probably in " + strings.Join(names, " or ")
}

// missesServer reports whether a task of the service has looked for a server on its own loopback.
func (in Input) missesServer() bool {
	return slices.ContainsFunc(in.Tasks, func(t *api.Task) bool { return refusedAtHome(in.Evidence[t.ID]) != 0 }) ||
		slices.ContainsFunc(in.Records, func(r Record) bool { return r.Gate != nil && refusedAtHome(*r.Gate) != 0 })
}

// addServers finds out on which ports the other services of a stack listen, for each service that misses a server.
func (x Examiner) addServers(ctx context.Context, inputs []Input) {
	others, byNode := make(map[*Input][]*api.Task), make(map[string][]string)
	for i := range inputs {
		in := &inputs[i]
		if in.Service.Spec.Annotations.Labels[apps.LabelStack] == "" || !in.missesServer() {
			continue
		}
		x.Cluster.Store().View(func(tx store.ReadTx) { others[in] = in.readStackTasks(tx) })
		for _, t := range others[in] {
			if !slices.Contains(byNode[t.NodeID], t.ID) {
				byNode[t.NodeID] = append(byNode[t.NodeID], t.ID)
			}
		}
	}
	if len(byNode) == 0 {
		return
	}
	evidence := x.ask(ctx, byNode)
	for in, tasks := range others {
		in.servers = make(map[uint16][]string)
		for _, t := range tasks {
			labels := t.ServiceAnnotations.Labels
			name := replica.Task{Stack: labels[apps.LabelStack], Service: t.ServiceAnnotations.Name, Key: labels[replica.LabelKey]}.FileKey()
			for _, l := range evidence[t.ID].Listening {
				if !l.Loopback && !slices.Contains(in.servers[l.Port], name) {
					in.servers[l.Port] = append(in.servers[l.Port], name)
					slices.Sort(in.servers[l.Port])
				}
			}
		}
	}
}

// readStackTasks returns a serving task of each other service of the stack.
func (in Input) readStackTasks(tx store.ReadTx) (found []*api.Task) {
	for other := range storepeek.EachService(tx) {
		if other.ID == in.Service.ID || other.Spec.Annotations.Labels[apps.LabelStack] != in.Service.Spec.Annotations.Labels[apps.LabelStack] {
			continue
		}
		tasks := storepeek.TasksOf(tx, other.ID)
		if i := slices.IndexFunc(tasks, in.serves); i >= 0 {
			found = append(found, tasks[i])
		}
	}
	return found
}

// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"satld/healthcheck"
)

var (
	// refusal matches how programs word ECONNREFUSED.
	refusal = regexp.MustCompile(`(?i)refused|(?:failed to|can't|cannot|could not) connect`)
	// unresolved matches how resolvers and their callers say that a name has no address.
	unresolved = regexp.MustCompile(`(?i)(?:name or service|servname provided, or) not known|failure in name resolution|name does not resolve|` +
		`no address associated|could not (?:translate host name|resolve host)|host not found|no such host|unknown ?(?:\w+ server )?host|\bENOTFOUND|EAI_AGAIN`)
	// loopback matches a name of the task itself.
	loopback = regexp.MustCompile(`\blocalhost\b|\b127\.0\.0\.1\b|(?:^|[^\w:])::1\b`)
	// hostAndPort matches an endpoint, as in db:5432 or "db" (10.0.0.2), port 5432.
	hostAndPort = regexp.MustCompile(`([\w.-]+|(?:^|[^\w:])::1)(?:" \([\w.:]+\))?(?:\]?:|['")]*,? port[ =])(\d{1,5})\b`)
	// restOfPassword matches a quoted host name with an @.
	restOfPassword = regexp.MustCompile(`['"][^\s'"/:]*@[\w.-]+['"]`)
	// hostName matches a word that may be the name of a host, and is no part of a path.
	hostName = regexp.MustCompile(`(?:^|[^\w./-]|//)([\w.-]+)`)
)

// missesServer reports whether a task's log says that it cannot reach a server.
func missesServer(e healthcheck.Evidence) bool {
	return e.Console != nil && slices.ContainsFunc(e.Console.Lines, func(line string) bool {
		return refusal.MatchString(line) || unresolved.MatchString(line)
	})
}

// stepForRefusal compares the endpoints that have refused a task with those on which the other services listen.
func (in Input) stepForRefusal(e healthcheck.Evidence) string {
	for _, line := range slices.Backward(matching(e.Console.Lines, refusal)) {
		endpoints := hostAndPort.FindAllStringSubmatch(line, -1)
		if len(endpoints) == 0 { // Python names none
			endpoints = hostAndPort.FindAllStringSubmatch(in.settingsText(), -1)
		}
		for _, m := range endpoints {
			port, err := strconv.ParseUint(m[2], 10, 16)
			if err != nil {
				continue
			}
			if step := in.stepForEndpoint(m[1], uint16(port), e); step != "" {
				return step
			}
		}
	}
	return ""
}

func (in Input) stepForEndpoint(host string, port uint16, e healthcheck.Evidence) string {
	onPort := func(l healthcheck.Listener) bool { return l.Port == port }
	if loopback.MatchString(host) {
		if slices.ContainsFunc(e.Listening, onPort) {
			return "" // the task has opened it since
		}
		return in.stepForLoopback(port)
	}
	i := slices.IndexFunc(in.servers, func(s server) bool { return s.is(host) })
	if i < 0 {
		return ""
	}
	switch s, open := in.servers[i], in.servers[i].open(); {
	case slices.Contains(open, port) && e.Failing() && !hasCrashed(e):
		return "" // the task has outlived that refusal
	case slices.Contains(open, port):
		return fmt.Sprintf("It was refused by %s, which listens by now. To wait for that, give %[1]s a probe, and name it in depends_on with the condition service_healthy.", s.key)
	case slices.ContainsFunc(s.listening, onPort):
		return fmt.Sprintf("It connects to port %d of %s, which listens there only on its loopback. Let %[2]s listen on all addresses, 0.0.0.0.", port, s.key)
	case s.targetOf(port) != 0 && s.targetOf(port) != uint32(port):
		return fmt.Sprintf("It connects to port %d of %s, but that port is published only for clients outside the project. Use port %d instead.",
			port, s.key, s.targetOf(port))
	case len(open) > 0:
		return fmt.Sprintf("It connects to port %d of %s, but %[2]s listens on %s. Correct the port.", port, s.key, portList(open))
	}
	return ""
}

func (in Input) stepForLoopback(port uint16) string {
	const itself = "It connects to port %d of localhost, which is the task itself, but "
	var names []string
	for _, s := range in.servers {
		if slices.Contains(s.open(), port) {
			names = append(names, s.key)
		}
	}
	if len(names) > 0 {
		return fmt.Sprintf(itself+"%s listens on that port. Use the host name %[2]s instead%s.", port, strings.Join(names, " or "), in.loopbackVariables())
	}
	for _, s := range in.servers {
		if target := s.targetOf(port); target != 0 {
			return fmt.Sprintf(itself+"%s publishes that port. Use the host name %[2]s and port %d instead%s.", port, s.key, target, in.loopbackVariables())
		}
	}
	return ""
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

// stepForName explains a host name that a task cannot resolve.
func (in Input) stepForName(e healthcheck.Evidence) string {
	lines := matching(e.Console.Lines, unresolved)
	if len(lines) == 0 {
		return ""
	}
	if slices.ContainsFunc(lines, restOfPassword.MatchString) {
		return "It takes a part of a password for the host name. In a URL, write the @ of a password as %40."
	}
	inLog, inSettings := in.serversIn(strings.Join(lines, "\n")), in.serversIn(in.settingsText())
	for _, s := range slices.Concat(inLog, inSettings) {
		if s.apart {
			return fmt.Sprintf("It cannot resolve a host name, and shares no network with %s. List a common network under networks of both services: "+
				"a service without that key is only in the network default.", s.key)
		}
	}
	if len(inLog) > 0 {
		return fmt.Sprintf("It could not resolve %s, which may have no address until it serves. Wait for that with depends_on and the condition service_healthy, and see %s.",
			inLog[0].key, command("status", inLog[0].service.Spec.Annotations.Name))
	}
	step := "Its log says that a host name is unknown. Correct that name in its settings."
	var names []string
	for _, s := range in.servers {
		names = append(names, s.key)
	}
	if len(names) > 0 {
		step += " The other services of the project have these names: " + strings.Join(names, ", ") + "."
	}
	return step
}

// serversIn returns the servers that a text names as hosts.
func (in Input) serversIn(text string) []server {
	hosts := hostName.FindAllStringSubmatch(text, -1)
	return slices.DeleteFunc(slices.Clone(in.servers), func(s server) bool {
		return !slices.ContainsFunc(hosts, func(m []string) bool { return s.is(m[1]) })
	})
}

// settingsText returns the command and the environment of the service, for a search. It may hold passwords.
func (in Input) settingsText() string {
	c := in.Service.Spec.Task.GetContainer()
	return strings.Join(slices.Concat(c.Command, c.Args, c.Env), "\n")
}

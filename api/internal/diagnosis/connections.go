// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"
	"strconv"
	"strings"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/healthcheck"
)

// This file has the rules for a log that complains about another service.

// missesServer reports whether a task's log says that it cannot reach a server.
func missesServer(e healthcheck.Evidence) bool {
	return e.Console != nil && slices.ContainsFunc(e.Console.Lines, func(line string) bool {
		return refusal.MatchString(line) || unresolved.MatchString(line)
	})
}

// refusedConnection compares the endpoints that have refused a task with those on which the other services listen.
func refusedConnection(l logFacts) steps {
	for _, line := range slices.Backward(matching(l.e.Console.Lines, refusal)) {
		endpoints := hostAndPort.FindAllStringSubmatch(line, -1)
		if len(endpoints) == 0 { // Python names none
			endpoints = hostAndPort.FindAllStringSubmatch(l.settingsText(), -1)
		}
		for _, m := range endpoints {
			port, err := strconv.ParseUint(m[2], 10, 16)
			if err != nil {
				continue
			}
			if found := l.refusedBy(m[1], uint16(port)); found != nil {
				return found
			}
		}
	}
	return nil
}

func (l logFacts) refusedBy(host string, port uint16) steps {
	onPort := func(s healthcheck.Listener) bool { return s.Port == port }
	if loopback.MatchString(host) {
		if slices.ContainsFunc(l.e.Listening, onPort) {
			return nil // the task has opened it since
		}
		return l.refusedByItself(port)
	}
	i := slices.IndexFunc(l.servers, func(s server) bool { return s.is(host) })
	if i < 0 {
		return nil
	}
	s := l.servers[i]
	switch f := (given{Service: s.key, Port: port, Target: s.targetOf(port), Ports: s.open()}); {
	case slices.Contains(f.Ports, port) && l.e.Failing() && !hasCrashed(l.e):
		return nil // the task has outlived that refusal
	case slices.Contains(f.Ports, port):
		return steps{problem.ServerWasLate.With(f)}
	case slices.ContainsFunc(s.listening, onPort):
		return steps{problem.ServerOnLoopback.With(f)}
	case f.Target != 0 && f.Target != port:
		return steps{problem.UsesPublishedPort.With(f)}
	case len(f.Ports) > 0:
		return steps{problem.UsesWrongPort.With(f)}
	}
	return nil
}

func (l logFacts) refusedByItself(port uint16) steps {
	f := given{Port: port}
	for _, variable := range l.container().Env {
		if name, value, _ := strings.Cut(variable, "="); loopback.MatchString(value) {
			f.Variables = append(f.Variables, name)
		}
	}
	for _, s := range l.servers {
		if slices.Contains(s.open(), port) {
			f.Names = append(f.Names, s.key)
		}
	}
	if len(f.Names) > 0 {
		return steps{problem.UsesLocalhost.With(f)}
	}
	for _, s := range l.servers {
		if f.Service, f.Target = s.key, s.targetOf(port); f.Target != 0 {
			return steps{problem.UsesPublishedOnLocalhost.With(f)}
		}
	}
	return nil
}

// unresolvedName explains a host name that a task cannot resolve.
func unresolvedName(l logFacts) steps {
	lines := matching(l.e.Console.Lines, unresolved)
	if len(lines) == 0 {
		return nil
	}
	if slices.ContainsFunc(lines, restOfPassword.MatchString) {
		return steps{problem.PasswordAsHost}
	}
	inLog, inSettings := l.serversIn(strings.Join(lines, "\n")), l.serversIn(l.settingsText())
	for _, s := range slices.Concat(inLog, inSettings) {
		if s.apart {
			return steps{problem.NoCommonNetwork.With(given{Service: s.key})}
		}
	}
	if len(inLog) > 0 {
		return steps{problem.NameWasLate.With(given{Service: inLog[0].key, Text: inLog[0].service.Spec.Annotations.Name})}
	}
	var names []string
	for _, s := range l.servers {
		names = append(names, s.key)
	}
	if len(names) == 0 {
		return steps{problem.UnknownName}
	}
	return steps{problem.UnknownName, problem.KnownNames.With(given{Names: names})}
}

// serversIn returns the servers that a text names as hosts.
func (l logFacts) serversIn(text string) []server {
	hosts := hostName.FindAllStringSubmatch(text, -1)
	return slices.DeleteFunc(slices.Clone(l.servers), func(s server) bool {
		return !slices.ContainsFunc(hosts, func(m []string) bool { return s.is(m[1]) })
	})
}

// settingsText returns the command and the environment of the service, for a search. It may hold passwords.
func (l logFacts) settingsText() string {
	c := l.container()
	return strings.Join(slices.Concat(c.Command, c.Args, c.Env), "\n")
}

// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/healthcheck"
	"satld/orchestrator/links"
)

// This file has the rows for a log that complains about another service.

var (
	// loopback matches a name of the task itself.
	loopback = regexp.MustCompile(`\blocalhost\b|\b127\.0\.0\.1\b|(?:^|[^\w:])::1\b`)
	// hostAndPort matches an endpoint, as in db:5432 or "db" (10.0.0.2), port 5432.
	hostAndPort = regexp.MustCompile(`([\w.-]+|(?:^|[^\w:])::1)(?:" \([\w.:]+\))?(?:\]?:|['")]*,? port[ =])(\d{1,5})\b`)
)

// missesServer reports whether a task's log says that it cannot reach a server.
func missesServer(e healthcheck.Evidence) bool {
	return e.Console != nil && slices.ContainsFunc(e.Console.Lines, func(line string) bool {
		return refusal.says.MatchString(line) || unresolved.says.MatchString(line)
	})
}

// missingNetwork needs a service that the task names as a host, and that shares no network with it.
func missingNetwork(l logFacts) steps {
	for _, s := range l.servers {
		inSettings := links.ConnectsTo(&l.Service.Spec, &s.service.Spec) || links.HasHostVariable(&l.Service.Spec, &s.service.Spec) // Python's error has no name
		if s.apart && (mentions(l.lines, s.key) || inSettings) {
			return steps{problem.NoCommonNetwork.With(given{Service: s.key})}
		}
	}
	return nil
}

// wrongEndpoint compares the endpoints that have refused a task with those on which the other services listen.
func wrongEndpoint(l logFacts) steps {
	for _, line := range slices.Backward(l.lines) {
		for _, m := range hostAndPort.FindAllStringSubmatch(line, -1) {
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
	case slices.Contains(f.Ports, port): // it listens by now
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

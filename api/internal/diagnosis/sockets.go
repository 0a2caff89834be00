// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"satld/api/satl"
	"satld/healthcheck"
)

const listenOnAll = "Let the application listen on all addresses, 0.0.0.0"

// explainPort compares the probed port with those that the task listens on. A probe from inside the task
// also reaches its loopback.
func (f failingProbe) explainPort(p *satl.Problem, port uint16, inside bool) {
	listening := f.e.Listening
	var onPort []healthcheck.Listener
	var others, local []uint16
	for _, l := range listening {
		switch {
		case l.Port == port:
			onPort = append(onPort, l)
		case l.Loopback && !inside:
			local = append(local, l.Port)
		default:
			others = append(others, l.Port)
		}
	}
	ipv6 := slices.Contains(onPort, healthcheck.Listener{Port: port, IPv6Only: true})
	switch {
	case port == 0, len(listening) == 0, slices.Contains(onPort, healthcheck.Listener{Port: port}):
	case inside && len(onPort) > 0:
		if !slices.ContainsFunc(onPort, func(l healthcheck.Listener) bool { return !l.IPv6Only }) {
			p.Evidence = append(p.Evidence, fmt.Sprintf("the task listens on %d only over IPv6", port))
		}
	case ipv6:
		p.Kind, p.Cause = satl.ProbePort, fmt.Sprintf("the task listens on %d only over IPv6", port)
		p.Advice = listenOnAll + ": probes and clients reach it over IPv4."
	case len(onPort) > 0:
		p.Kind, p.Cause = satl.ProbePort, fmt.Sprintf("the task listens on %d only on its loopback", port)
		p.Advice = listenOnAll + ": neither probes nor clients reach 127.0.0.1."
	case len(others) == 0: // no probe could reach these, and many programs open one for their administration first
		p.Evidence = append(p.Evidence, "the task listens only on its loopback, on "+portList(local))
	default:
		p.Kind, p.Cause = satl.ProbePort, fmt.Sprintf("nothing listens on %d; the task listens on %s", port, portList(others))
		p.Advice = f.in.useOpenPort(f.task, port, others)
	}
}

// portList returns the first few of some sorted ports.
func portList(ports []uint16) string {
	const most = 5
	var texts []string
	for _, port := range ports {
		texts = append(texts, strconv.Itoa(int(port)))
	}
	if texts = slices.Compact(texts); len(texts) > most {
		texts = append(texts[:most], "...")
	}
	return strings.Join(texts, ", ")
}

// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/docker/docker/api/types/container"

	"satld/internal/host/platform"
	"satld/internal/model/policy"
)

// TightenSpec fills in the unset timings of a service that publishes a port, with
// defaults that are shorter than Docker's. It changes hc, or makes a new one if hc
// is nil and a label names the probe. applied lists what was filled in:
// "interval=5s timeout=3s retries=2".
//
// It changes nothing if there is no probe, if the profile has its own timings, if the
// image may have some (see WithImage), or if hc is invalid, which Resolve reports later.
// It does not set the retries if a label does.
//
// Rule: docs/reference/health/healthchecks.md, "Settings".
func TightenSpec(hc *container.HealthConfig, labels map[string]string) (tightened *container.HealthConfig, applied string) {
	l, err := parseLabels(labels)
	if err != nil || l.inherit || l.profile != Docker && l.profile != Gate {
		return hc, ""
	}
	tight := cmp.Or(hc, &container.HealthConfig{})
	argv, _, err := command(tight)
	if err != nil || validate(tight) != nil || argv == nil && l.kindLabel == "" {
		return hc, ""
	}
	return tight, tighten(tight, l.profile, tight.Retries != 0 || l.unroute != nil)
}

// tighten fills in the fields that are unset. retriesSet reports whether the
// retries are set elsewhere.
func tighten(hc *container.HealthConfig, profile Profile, retriesSet bool) (applied string) {
	var names []string
	if hc.Timeout == 0 {
		hc.Timeout = PublishedTimeout
		if hc.Interval != 0 {
			hc.Timeout = min(DefaultTimeout, hc.Interval)
		}
		if profile == Gate { // what has passed the gate must not fail for its speed afterwards
			hc.Timeout = max(hc.Timeout, GateTimeout)
		}
		names = append(names, fmt.Sprintf("timeout=%v", hc.Timeout))
	}
	if hc.Interval == 0 {
		hc.Interval = PublishedInterval
		names = append([]string{fmt.Sprintf("interval=%v", hc.Interval)}, names...)
	}
	if !retriesSet {
		hc.Retries = PublishedRetries
		names = append(names, fmt.Sprintf("retries=%d", hc.Retries))
	}
	return strings.Join(names, " ")
}

// WantsNoProbe reports whether the user has turned the healthcheck off.
func (spec Spec) WantsNoProbe() bool {
	hc := spec.Healthcheck
	return hc != nil && len(hc.Test) > 0 && hc.Test[0] == "NONE" || spec.Labels[labelProfile] == Off.String()
}

// NoProbeWarning returns the warning for a service that publishes ports and has no probe. published is
// PublishedText's. For a plain service it has the specification's words, which clients may know.
func NoProbeWarning(service, published string, level policy.Level) string {
	text := fmt.Sprintf("service %s publishes %s and has no healthcheck: ", service, published)
	if level == policy.Full {
		return text + "a task that listens gets traffic, even if it hangs or answers with errors"
	}
	unit := "container"
	if platform.OS == "freebsd" {
		unit = "jail"
	}
	return text + "its tasks are published as soon as the " + unit + " starts, before the workload can answer, and stay published " +
		"while a dead container keeps its share of the traffic"
}

// PublishedPort is one published port of a service.
type PublishedPort struct {
	Published uint32 // 0 is not chosen yet
	Target    uint32
	Proto     string // "" is tcp
}

// PublishedText formats ports as Docker does: "8080->80/tcp,5000-5009->6000-6009/udp". A
// port that is not chosen yet is "*".
func PublishedText(ports []PublishedPort) string {
	var texts []string
	for len(ports) > 0 {
		n := 1
		for n < len(ports) && ports[n-1].precedes(ports[n]) {
			n++
		}
		first, last := ports[0], ports[n-1]
		published := "*"
		if first.Published != 0 {
			published = rangeText(first.Published, last.Published)
		}
		texts = append(texts, fmt.Sprintf("%s->%s/%s", published, rangeText(first.Target, last.Target), cmp.Or(first.Proto, "tcp")))
		ports = ports[n:]
	}
	return strings.Join(texts, ",")
}

// precedes reports whether next continues a range after p.
func (p PublishedPort) precedes(next PublishedPort) bool {
	if p.Published != 0 {
		p.Published++
	}
	p.Target++
	return p == next
}

func rangeText(first, last uint32) string {
	if first == last {
		return fmt.Sprint(first)
	}
	return fmt.Sprintf("%d-%d", first, last)
}

// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/healthcheck/internal/durations"
	"satld/healthcheck/internal/judge"
	"satld/internal/model/route"
)

// Container labels of the readiness probe. Most are those of LabelPrefix with another prefix; these stand
// for the fields of Docker's Healthcheck.
const (
	ReadyPrefix = "satl.ready."

	labelReadyCmd      = ReadyPrefix + "cmd"
	labelReadyInterval = ReadyPrefix + "interval"
	labelReadyTimeout  = ReadyPrefix + "timeout"
	labelReadyRetries  = ReadyPrefix + "retries"
)

// readyFields are the labels that set fields of a healthcheck.
var readyFields = []string{labelReadyCmd, labelReadyInterval, labelReadyTimeout, labelReadyRetries}

// livenessOnly are the labels that have no counterpart below ReadyPrefix.
var livenessOnly = []string{labelAction, labelProfile, labelReplace, LabelInherit, LabelRequires}

// mirrored returns the label below LabelPrefix that one below ReadyPrefix stands for.
func mirrored(label string) (name string, ok bool) {
	rest, ok := strings.CutPrefix(label, ReadyPrefix)
	return LabelPrefix + rest, ok && !slices.Contains(livenessOnly, LabelPrefix+rest)
}

// SpeaksHTTP reports whether a probe of the spec shows its task to be a server of HTTP or gRPC.
func (spec Spec) SpeaksHTTP() bool {
	return slices.ContainsFunc([]string{labelHTTP, labelHTTPS, labelGRPC}, func(label string) bool {
		return spec.Labels[label] != "" || spec.Labels[ReadyPrefix+strings.TrimPrefix(label, LabelPrefix)] != ""
	})
}

// IsReadyLabel reports whether label is one of the readiness probe.
func IsReadyLabel(label string) bool {
	name, ok := mirrored(label)
	return ok && IsLabel(name) || slices.Contains(readyFields, label)
}

// ReadyLabels returns the names of the readiness probe's labels, like Labels.
func ReadyLabels() []string {
	names := slices.Clone(readyFields)
	for _, name := range Labels() {
		if !slices.Contains(livenessOnly, name) {
			names = append(names, ReadyPrefix+strings.TrimPrefix(name, LabelPrefix))
		}
	}
	slices.Sort(names)
	return names
}

// Prefix returns what the labels of the probe begin with.
func (s Settings) Prefix() string {
	if s.Readiness {
		return ReadyPrefix
	}
	return LabelPrefix
}

// All returns the settings of each probe: none, one, or those of liveness and readiness.
func (p Policy) All() []Settings {
	switch {
	case p.Ready != nil:
		return []Settings{p.Settings, p.Ready.Settings}
	case p.Probed:
		return []Settings{p.Settings}
	}
	return nil
}

// withReadiness adds the readiness probe that spec declares to the policy of its liveness probe.
func (p Policy) withReadiness(spec Spec) (Policy, error) {
	if k := p.Settings.Kind; k == HTTP || k == HTTPS {
		spec.TargetPort = cmp.Or(spec.TargetPort, p.Settings.Port)
	}
	ready, err := resolveReadiness(spec)
	switch {
	case err != nil:
		return Policy{}, err
	case !ready.Probed:
		return p, nil
	case !p.Probed:
		ready.Warnings, ready.Shown = p.Warnings, p.Shown
		return ready, nil
	}
	p.Ready, p.GatesRunning, p.StartTimeout = &ready, true, max(p.StartTimeout, ready.StartTimeout)
	return p, nil
}

// readyNames rewrites the names in an error about a readiness probe to those that were given.
var readyNames = strings.NewReplacer(
	LabelPrefix, ReadyPrefix, "a Test", labelReadyCmd, "Test", labelReadyCmd, "Retries", labelReadyRetries,
	", .file or .inherit", " or .file", "a task has one probe", "a task has one readiness probe",
)

// resolveReadiness resolves the labels below ReadyPrefix as those of a probe that only withdraws.
func resolveReadiness(spec Spec) (Policy, error) {
	hc, labels, first := &container.HealthConfig{}, map[string]string{labelAction: Unroute.String()}, ""
	for _, label := range slices.Sorted(maps.Keys(spec.Labels)) {
		if !strings.HasPrefix(label, ReadyPrefix) {
			continue
		}
		first = cmp.Or(first, label)
		switch name, ok := mirrored(label); {
		case slices.Contains(readyFields, label):
			if problem := setField(hc, label, spec.Labels[label]); problem != "" {
				return Policy{}, &FieldError{label, problem}
			}
		case !ok:
			return Policy{}, fieldError(label, "is unknown: only the liveness probe has that, as %s", name)
		default:
			labels[name] = spec.Labels[label]
		}
	}
	if first == "" {
		return Policy{}, nil
	}
	tighten(hc, Docker, hc.Retries != 0 || labels[labelUnroute] != "")
	labels[route.LabelPort] = spec.Labels[route.LabelPort]
	p, err := resolveProbe(Spec{Healthcheck: hc, Labels: labels, TargetPort: spec.TargetPort, Container: spec.Container, RouteHost: spec.RouteHost})
	if wrong := new(FieldError); errors.As(err, &wrong) {
		if wrong.Field == labelAction { // not the user's: the labels name no probe
			wrong.Field = first
		}
		problem, value, quoted := strings.Cut(wrong.Problem, `"`)
		if problem = readyNames.Replace(problem); quoted {
			problem += `"` + value
		}
		return Policy{}, &FieldError{readyField(wrong.Field), problem}
	}
	// No limit replaces a task that is not ready: start-limit is only how long a rollout waits for it.
	s := &p.Settings
	if s.StartLimit > 0 && spec.Container {
		return Policy{}, fieldError(readyField(labelStartLimit), "is only for services: it limits the wait of a rollout")
	}
	p.StartTimeout = min(durations.Sum(p.FirstProbe, cmp.Or(s.StartLimit, durations.Times(s.Retries, cycle(*s)))), judge.MaxStart)
	s.Readiness, s.StartLimit = true, 0
	return p, err
}

// readyField returns the name of a label or field as it was given for the readiness probe.
func readyField(field string) string {
	if rest, ok := strings.CutPrefix(field, LabelPrefix); ok {
		return ReadyPrefix + rest
	}
	return readyNames.Replace(field)
}

// setField applies one of readyFields, and returns what is wrong with its value, or "".
func setField(hc *container.HealthConfig, label, value string) (problem string) {
	switch label {
	case labelReadyInterval:
		hc.Interval, problem = parsePositive(value)
	case labelReadyTimeout:
		hc.Timeout, problem = parsePositive(value)
	case labelReadyRetries:
		hc.Retries, problem = parseCount(value)
	default:
		var argv []string
		argv, problem = ParseCommand(value)
		hc.Test = append([]string{"CMD"}, argv...)
	}
	return problem
}

func parsePositive(value string) (d time.Duration, problem string) {
	if d, ok := parseTime(value); ok && d >= MinDuration {
		return d, ""
	}
	return 0, "must be a duration such as 10m, longer than 0" + not(value)
}

func parseCount(value string) (n int, problem string) {
	if n, err := strconv.ParseInt(value, 10, 32); err == nil && n >= 1 {
		return int(n), ""
	}
	return 0, "must be a number, at least 1" + not(value)
}

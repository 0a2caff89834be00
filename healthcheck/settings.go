// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/healthcheck/internal/judge"
	"satld/healthcheck/internal/words"
	"satld/healthcheck/probe"
	"satld/internal/model/guess"
)

// Settings are a probe's settings in effect, with defaults and profile applied.
// With the fields after StartInterval unset, they run a command and judge it as
// Docker does.
type Settings struct {
	Argv          []string // the command of an Exec probe; nil if it is that of an unknown image
	Interval      time.Duration
	Timeout       time.Duration
	Retries       int // failures in a row until it is unhealthy, and out of traffic
	StartPeriod   time.Duration
	StartInterval time.Duration // the wait between probes until the first pass

	Profile Profile // that the settings come from
	Kind    Kind
	Path    string          // the request target of HTTP, or the status file of File
	Port    uint16          // of the kinds that connect
	Pass    probe.Codes     // the status codes of HTTP that pass
	Header  []probe.Header  // header fields that HTTP adds to its own, or replaces
	Body    probe.Condition // what the body of an HTTP response must have
	Service string          // what GRPC asks about; "" is the whole server
	TLS     *probe.TLS      // of HTTPS, and optionally of GRPC

	First        time.Duration // from the main process's start to the first probe; 0 is StartInterval, AtOnce no wait
	FixedRate    bool          // probes begin one interval apart, instead of waiting one interval after the last
	ReplaceAfter int           // failures in a row until it is replaced; 0 is Retries
	StartLimit   time.Duration // from the first probe to the latest first pass; 0 is no limit
	Action       Action
	ReturnAfter  int  // passes in a row until a withdrawn container gets traffic again; 0 is 1
	Readiness    bool // it comes from the labels below ReadyPrefix, and its Action is Unroute

	StartByPeriod bool // StartInterval applies only during StartPeriod

	guesses          guess.Set
	docker           judge.DockerTimes
	ownStartInterval bool // the user has set it
}

// AtOnce is the Settings.First of a container that is probed without a wait.
const AtOnce = time.Nanosecond

// GatesRunning reports whether a task is RUNNING only after its first pass.
// Otherwise it is RUNNING and gets traffic from its start, and its health is
// only shown.
func (s Settings) GatesRunning() bool { return s.Action != None }

// Shown returns what inspect shows for a healthcheck, which may be nil: its
// Test, with the settings in effect.
func (s Settings) Shown(hc *container.HealthConfig) *container.HealthConfig {
	if s.Readiness { // its labels show it
		return hc
	}
	shown := &container.HealthConfig{
		Interval: s.Interval, Timeout: s.Timeout, Retries: s.Retries,
		StartPeriod: s.StartPeriod, StartInterval: s.StartInterval,
	}
	if hc != nil {
		shown.Test = hc.Test
	}
	return shown
}

// replaceAfter returns how many failures in a row replace the task.
func (s Settings) replaceAfter() int { return max(s.ReplaceAfter, s.Retries) }

// FieldError reports an invalid field or label of a healthcheck. It is an
// invalid argument (errdefs; HTTP 400).
type FieldError struct {
	Field   string // "Interval", "satl.health.http"
	Problem string // "must be 0 or >= 1ms, not -1ns"
}

func (e *FieldError) Error() string { return "invalid healthcheck: " + e.Detail() }

// Detail returns the field and its problem as a sentence.
func (e *FieldError) Detail() string { return words.Plain(e.Field + " " + e.Problem) }

// InvalidParameter implements errdefs.ErrInvalidParameter.
func (e *FieldError) InvalidParameter() {}

// fieldError returns a FieldError with a formatted problem.
func fieldError(field, problem string, args ...any) error {
	return &FieldError{field, fmt.Sprintf(problem, args...)}
}

// resolve returns the settings that the healthcheck and the container's labels
// ask for, except for the default port. ok is false if they ask for no probe.
func (spec Spec) resolve() (s Settings, ok bool, warnings []string, err error) {
	hc := spec.Healthcheck
	l, err := parseLabels(spec.Labels)
	if err == nil && spec.Container {
		l, err = l.asContainer()
	}
	if err != nil {
		return Settings{}, false, nil, err
	}
	hc = cmp.Or(hc, &container.HealthConfig{})
	if err := validate(hc); err != nil {
		return Settings{}, false, nil, err
	}
	argv, warnings, err := command(hc)
	if err != nil {
		return Settings{}, false, warnings, err
	}
	l.imagePending = l.inherit && !hasTest(hc)
	switch named := l.kindLabel != ""; {
	case named && argv != nil:
		return Settings{}, false, nil, fieldError("Test", "contradicts %s: a task has one probe", l.kindLabel)
	case named && len(hc.Test) > 0 && hc.Test[0] == "NONE":
		return Settings{}, false, nil, fieldError("Test", "is NONE, which contradicts %s", l.kindLabel)
	case l.imagePending:
		hc, warnings = spec.tightened(l), nil
	case l.optional && argv == nil:
		return Settings{}, false, warnings, nil
	case l.inherit && argv == nil:
		return Settings{}, false, nil, fieldError("Test", "is %+q, which contradicts %s", hc.Test[0], LabelInherit)
	case named:
		warnings = nil // they say that there is no probe
	case argv == nil && l.any != "" && l.profile != Off:
		return Settings{}, false, nil, fieldError(l.any, "needs a probe: a Test, %s, .https, .grpc, .tcp, .file or .inherit", labelHTTP)
	case argv == nil && spec.Container && len(hc.Test) == 0:
		return Settings{}, false, nil, nil // an image's Test would have been inherited
	case argv == nil:
		return Settings{}, false, warnings, nil
	}
	if l.profile == Off && l.kind != TCP {
		return Settings{}, false, warnings, nil
	}
	s, err = l.settings(hc, argv)
	if err != nil {
		return Settings{}, false, nil, err
	}
	if spec.Container {
		s.startAsDocker(hc)
	}
	s.ownStartInterval = hc.StartInterval != 0
	s.guesses, s.docker = spec.Guesses, spec.dockerTimes(s, l)
	return s, true, warnings, nil
}

// fill sets the timings to those of a valid healthcheck, or to Docker's defaults.
func (s *Settings) fill(hc *container.HealthConfig) {
	s.Interval = cmp.Or(hc.Interval, DefaultInterval)
	s.Timeout = cmp.Or(hc.Timeout, DefaultTimeout)
	s.Retries = cmp.Or(hc.Retries, DefaultRetries)
	s.StartPeriod = cmp.Or(hc.StartPeriod, DefaultStartPeriod)
	s.StartInterval = cmp.Or(hc.StartInterval, min(s.Interval, MaxStartInterval))
}

// command returns the argument vector that Test asks for, nil if there is none.
func command(hc *container.HealthConfig) (argv, warnings []string, err error) {
	if len(hc.Test) == 0 || len(hc.Test) == 1 && hc.Test[0] == "" {
		if max(hc.Interval, hc.Timeout, hc.StartPeriod, hc.StartInterval) > 0 || hc.Retries > 0 {
			warnings = []string{"healthcheck has settings but no Test, and an image's HEALTHCHECK is not inherited: no probe is run"}
		}
		return nil, warnings, nil
	}
	switch kind, args := hc.Test[0], hc.Test[1:]; kind {
	case "NONE":
		return nil, nil, nil
	case "CMD":
		if len(args) == 0 || args[0] == "" {
			return nil, nil, fieldError("Test", "has no command after CMD")
		}
		return args, nil, nil
	case "CMD-SHELL":
		if len(args) == 0 || strings.TrimSpace(args[0]) == "" {
			return nil, nil, fieldError("Test", "has an empty command after CMD-SHELL")
		}
		return append([]string{"/bin/sh", "-c"}, args...), nil, nil
	default:
		return nil, []string{fmt.Sprintf("unknown healthcheck type %+q (expected CMD, CMD-SHELL or NONE): no probe is run", kind)}, nil
	}
}

// validate checks the numbers. Like Docker, it does so even if there is no
// probe to use them.
func validate(hc *container.HealthConfig) error {
	for _, d := range []struct {
		field string
		value time.Duration
	}{
		{"Interval", hc.Interval},
		{"Timeout", hc.Timeout},
		{"StartPeriod", hc.StartPeriod},
		{"StartInterval", hc.StartInterval},
	} {
		if d.value != 0 && d.value < MinDuration {
			return fieldError(d.field, "must be 0 or >= %v, not %s", MinDuration, ascii(d.value))
		}
	}
	switch {
	case hc.Retries < 0:
		return fieldError("Retries", "must be 0 or >= 1, not %d", hc.Retries)
	case hc.Retries > math.MaxInt32: // the store keeps 32 bits
		return fieldError("Retries", "must be at most %d, not %d", math.MaxInt32, hc.Retries)
	}
	return nil
}

// ascii formats a duration without the micro sign.
func ascii(d time.Duration) string {
	return strings.Replace(d.String(), "\u00b5s", "us", 1)
}

// rules returns the settings that decide a verdict.
func (s Settings) rules() judge.Rules {
	return judge.Rules{
		Spec: judge.Spec{
			Interval: s.Interval, Timeout: s.Timeout, Retries: s.Retries, StartPeriod: s.StartPeriod, StartInterval: s.StartInterval,
		},
		Profile: judge.Profile{
			First: s.First, FixedRate: s.FixedRate, StartByPeriod: s.StartByPeriod, StartLimit: s.StartLimit, Gate: s.Profile == Gate,
			ReplaceAfter: s.ReplaceAfter, ReturnAfter: s.ReturnAfter, KeepsRunning: s.Action != Replace, KeepsTraffic: s.Action == None,
			Readiness: s.Readiness, Connects: s.Kind.Connects(),
			FixedStart: s.FixedStart(),
		},
		Derived: judge.Derived{Guesses: s.guesses, Docker: s.docker},
	}
}

// FixedStart reports whether the user has chosen when a starting task is probed.
func (s Settings) FixedStart() bool { return s.ownStartInterval || s.First != 0 || s.Profile != Docker }

// firstDelay returns the wait from the start of the main process to the first probe.
func (s Settings) firstDelay() time.Duration { return (&judge.Probe{Rules: s.rules()}).Delay() }

// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"encoding/json"
	"errors"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"

	"satld/test/fieldcase"
)

// commandRow says what a healthcheck's Test runs.
type commandRow struct {
	Test    []string `yaml:"test"`
	Runs    []string `yaml:"runs"`    // the program with its arguments; none: there is no probe
	Warning string   `yaml:"warning"` // part of the warning's text; none: there is no warning
	Refused string   `yaml:"refused"` // the error; none: the healthcheck is accepted
}

func (row commandRow) test(t *testing.T) {
	s, ok, warnings, err := resolve(&container.HealthConfig{Test: row.Test}, nil)
	if ok != (row.Runs != nil) || !reflect.DeepEqual(s.Argv, row.Runs) {
		t.Errorf("%q: runs %q, ok %v", row.Test, s.Argv, ok)
	}
	if got := strings.Join(warnings, ""); (got != "") != (row.Warning != "") || !strings.Contains(got, row.Warning) {
		t.Errorf("%q: warnings %q", row.Test, warnings)
	}
	checkRefused(t, err, row.Refused)
}

func TestCommand(t *testing.T) {
	for _, row := range []commandRow{
		{Test: []string{"CMD", "sh", "-c", "x y"}, Runs: []string{"sh", "-c", "x y"}},
		{Test: []string{"CMD-SHELL", "echo $0", "a"}, Runs: []string{"/bin/sh", "-c", "echo $0", "a"}},
		{Test: []string{"NONE"}},
		{Test: []string{"NONE", "x"}},
		{Test: nil},
		{Test: []string{}},
		{Test: []string{""}},
		{Test: []string{"cmd", "x"}, Warning: `"cmd"`},
		{Test: []string{"", "x"}, Warning: `""`},
		{Test: []string{"\u00e4\n"}, Warning: `"\u00e4\n"`},
		{Test: []string{"CMD", ""}, Refused: "Test has no command after CMD"},
		{Test: []string{"CMD-SHELL"}, Refused: "Test has an empty command after CMD-SHELL"},
		{Test: []string{"CMD-SHELL", " \t\n"}, Refused: "Test has an empty command after CMD-SHELL"},
	} {
		row.test(t)
	}
	fieldcase.Run(t, "command", func(t *testing.T, row commandRow) { row.test(t) })
	if _, ok, warnings, err := resolve(nil, nil); ok || warnings != nil || err != nil {
		t.Errorf("nil: %v %q %v", ok, warnings, err)
	}
	if _, ok, warnings, _ := resolve(&container.HealthConfig{Interval: sec}, nil); ok || len(warnings) != 1 {
		t.Errorf("settings without a Test: %v %q", ok, warnings)
	}
}

// checkField checks that err is about a field, or nil if field is "".
func checkField(t *testing.T, err error, field, text string) {
	t.Helper()
	if field == "" {
		if err != nil {
			t.Errorf("refused: %v", err)
		}
		return
	}
	var fe *FieldError
	if !errors.As(err, &fe) || fe.Field != field || !errdefs.IsInvalidArgument(err) ||
		!strings.Contains(err.Error(), field) || !strings.Contains(err.Error(), text) {
		t.Errorf("error %v, want one about %s: %s", err, field, text)
	}
}

// checkRefused checks that err is a FieldError with the text "invalid healthcheck: "
// and refused, which begins with the field's name. It is nil if refused is "".
func checkRefused(t *testing.T, err error, refused string) {
	t.Helper()
	field, _, _ := strings.Cut(refused, " ")
	checkField(t, err, field, refused)
}

// timings are the numbers of a healthcheck.
type timings struct {
	Interval      time.Duration `yaml:"interval"`
	Timeout       time.Duration `yaml:"timeout"`
	Retries       int           `yaml:"retries"`
	StartPeriod   time.Duration `yaml:"start-period"`
	StartInterval time.Duration `yaml:"start-interval"`
}

// healthcheck returns a healthcheck with the timings.
func (n timings) healthcheck(test ...string) *container.HealthConfig {
	return &container.HealthConfig{
		Test: test, Interval: n.Interval, Timeout: n.Timeout, Retries: n.Retries,
		StartPeriod: n.StartPeriod, StartInterval: n.StartInterval,
	}
}

// timingsRow says which timings take effect.
type timingsRow struct {
	Given   timings `yaml:"given"`   // in the healthcheck; what is left out is unset
	Effect  timings `yaml:"effect"`  // with the defaults; what is left out is 0
	Refused string  `yaml:"refused"` // the error, instead of an effect
}

func (row timingsRow) test(t *testing.T) {
	var want Settings
	if row.Refused == "" {
		n := row.Effect
		want = docker(n.Interval, n.Timeout, n.Retries, n.StartPeriod, n.StartInterval)
		want.Argv, want.ownStartInterval = []string{"x"}, row.Given.StartInterval != 0
	}
	got, _, _, err := resolve(row.Given.healthcheck("CMD", "x"), nil)
	checkRefused(t, err, row.Refused)
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	// Numbers are checked whether or not there is a probe.
	_, _, _, err = resolve(row.Given.healthcheck("NONE"), nil)
	checkRefused(t, err, row.Refused)
}

func TestTimings(t *testing.T) {
	for name, row := range map[string]timingsRow{
		"explicit": {Given: timings{10 * sec, 2 * sec, 1, 30 * sec, sec}, Effect: timings{10 * sec, 2 * sec, 1, 30 * sec, sec}},
		"a StartInterval above the interval is as asked for": {Given: timings{Interval: sec, StartInterval: 9 * sec}, Effect: timings{sec, 30 * sec, 3, 0, 9 * sec}},
		"the most retries":      {Given: timings{Interval: sec, Retries: math.MaxInt32}, Effect: timings{sec, 30 * sec, math.MaxInt32, 0, sec}},
		"more than 32 bits":     {Given: timings{Retries: 1<<32 + 1}, Refused: "Retries must be at most 2147483647, not 4294967297"},
		"microseconds in ASCII": {Given: timings{StartInterval: 999 * time.Microsecond}, Refused: "StartInterval must be 0 or >= 1ms, not 999us"},
	} {
		t.Run(name, row.test)
	}
	fieldcase.Run(t, "timings", func(t *testing.T, row timingsRow) { row.test(t) })
}

// docker returns settings of profile docker, without a command.
func docker(interval, timeout time.Duration, retries int, startPeriod, startInterval time.Duration) Settings {
	return Settings{Interval: interval, Timeout: timeout, Retries: retries, StartPeriod: startPeriod, StartInterval: startInterval}
}

func FuzzFromHealthcheck(f *testing.F) {
	for _, s := range []string{
		`{}`, `{"Test":["NONE"]}`, `{"Test":["CMD","x"],"Interval":500000}`, `{"Test":["FOO","x"]}`,
		`{"Test":["CMD-SHELL","curl || exit 1"],"Interval":10000000000,"Timeout":2000000000,"Retries":3,"StartPeriod":30000000000}`,
		`{"Test":["CMD","x"],"Interval":9223372036854775807,"Timeout":9223372036854775807,"Retries":9223372036854775807}`,
		`{"Test":["CMD",""],"Retries":-1}`, `{"Test":[""],"StartInterval":1}`, `null`,
	} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var hc *container.HealthConfig
		if json.Unmarshal([]byte(text), &hc) != nil {
			return
		}
		s, ok, warnings, err := resolve(hc, nil)
		switch {
		case err != nil:
			if ok || !errdefs.IsInvalidArgument(err) {
				t.Fatalf("ok %v with %v", ok, err)
			}
			for _, r := range err.Error() {
				if r < ' ' || r > '~' {
					t.Fatalf("error is not ASCII: %q", err)
				}
			}
			if applied := tightened(hc); applied != "" {
				t.Fatalf("an invalid healthcheck was given %s", applied)
			}
			return
		case !ok:
			if !reflect.DeepEqual(s, Settings{}) || tightened(hc) != "" {
				t.Fatalf("no probe, but %+v", s)
			}
			return
		case len(warnings) > 0:
			t.Fatalf("a valid probe has warnings: %q", warnings)
		}
		checkSettings(t, s)
		if WorstCase(s, 10*sec) < Sustained(s) {
			t.Fatalf("worst case %v, sustained %v", WorstCase(s, 10*sec), Sustained(s))
		}
		tightened(hc)
		if again := tightened(hc); again != "" {
			t.Fatalf("applied twice: %s", again)
		}
		s, ok, _, err = resolve(hc, nil)
		if !ok || err != nil {
			t.Fatalf("the tighter defaults made it invalid: %v", err)
		}
		checkSettings(t, s)
	})
}

// checkSettings checks that no resolved setting is left unset.
func checkSettings(t *testing.T, s Settings) {
	t.Helper()
	if len(s.Argv) == 0 || s.Argv[0] == "" || s.Retries < 1 || s.StartPeriod < 0 ||
		min(s.Interval, s.Timeout, s.StartInterval) < MinDuration {
		t.Fatalf("settings %+v", s)
	}
}

func TestBoundsDoNotOverflow(t *testing.T) {
	s := Settings{Interval: math.MaxInt64, Timeout: math.MaxInt64, Retries: math.MaxInt}
	if Sustained(s) != math.MaxInt64 || WorstCase(s, 10*sec) != math.MaxInt64 {
		t.Errorf("%v %v", Sustained(s), WorstCase(s, 10*sec))
	}
}

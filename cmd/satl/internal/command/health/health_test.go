// SPDX-License-Identifier: BSD-2-Clause

package health

import (
	"strings"
	"testing"

	"satld/api/satl"
	"satld/cmd/satl/internal/daemontest"
	"satld/cmd/satl/internal/statuspage"
)

func TestHealthShowsDiagnosis(t *testing.T) {
	failing := daemontest.Down("api", daemontest.Crash)
	failing.LastFailure = &daemontest.Crash
	for want, d := range map[string]satl.Diagnosis{
		"SERVING\n": {}, // from an older daemon
		"last failure: 3m ago, api.1 on vm, with the same cause\n": failing,
		"try:   Read its last log lines.\n":                        {State: satl.Healthy, LastFailure: &daemontest.Crash},
	} {
		var out strings.Builder
		err := printHealth(&out, statuspage.Screen{}, satl.Health{Diagnosis: d}, false, daemontest.Now)
		if text := out.String(); err != nil || !strings.HasSuffix(text, want) || strings.Contains(text, daemontest.Crash.Cause) != (d.State != "") {
			t.Errorf("%v; want the cause, and %q at the end of\n%s", err, want, text)
		}
	}
}

func TestNotesAreShown(t *testing.T) {
	s := daemontest.StatusOf(5)
	for i := range s.Services {
		s.Services[i].Notes = []satl.Note{{Kind: satl.NoProbe, Text: "it has no probe", Advice: "Add one."}}
	}
	var health strings.Builder
	if err := printHealth(&health, statuspage.Screen{}, satl.Health{Diagnosis: s.Services[0]}, false, daemontest.Now); err != nil {
		t.Fatal(err)
	}
	screen := statuspage.Screen{Width: 79, Height: 23}
	const whole = "note: it has no probe\n  try:   Add one.\n"
	for got, want := range map[string]string{
		statuspage.New(screen, s, false).String(): "note: shop_web0, shop_web1, shop_web2 and 2 more: it has no probe\n",
		statuspage.New(screen, s, true).String():  whole,
		health.String():                           whole,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("want %q in\n%s", want, got)
		}
	}
}

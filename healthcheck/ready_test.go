// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// labelsIn returns the labels of "health.http=/live ready.tcp=80", below "satl.".
func labelsIn(text string) map[string]string {
	labels := map[string]string{}
	for word := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(word, "=")
		labels["satl."+name] = value
	}
	return labels
}

func TestReadinessLabels(t *testing.T) {
	resolve := func(labels string) Policy {
		t.Helper()
		p, err := Resolve(Spec{Labels: labelsIn(labels), TargetPort: 80})
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	p := resolve("health.http=/live health.action=none ready.https=/ready ready.https.body=ok ready.interval=2s ready.retries=4 ready.return-after=3")
	if s := p.Ready.Settings; p.Settings.Path != "/live" || !p.GatesRunning || s.Kind != HTTPS || s.Port != 80 || s.Body.Text != "ok" ||
		s.Interval != 2*time.Second || s.Retries != 4 || s.ReturnAfter != 3 || s.Action != Unroute || p.StartTimeout != 18*time.Second {
		t.Errorf("liveness %+v, readiness %+v", p, s)
	}
	p = resolve(`ready.cmd=["check","-q"] ready.start-limit=10m health.requires=db`)
	if s := p.Settings; !p.Probed || p.Ready != nil || !s.Readiness || !slices.Equal(s.Argv, []string{"check", "-q"}) ||
		s.Interval != PublishedInterval || s.StartLimit != 0 || p.ReplaceAfter != 0 || p.StartTimeout != 605*time.Second {
		t.Errorf("readiness alone: %+v", p)
	}
	p, err := Resolve(Spec{Labels: labelsIn("health.tcp=80 ready.tcp=81"), Container: true})
	if err != nil || p.Settings.Action != None || p.Ready.Settings.Action != Unroute || !p.GatesRunning {
		t.Errorf("container of run: %+v, %v", p, err)
	}
	p, err = Resolve(Spec{Labels: labelsIn("health.http=/live health.http.port=81 ready.http=/ready")})
	if err != nil || p.Ready.Settings.Port != 81 {
		t.Errorf("without a published port: %+v, %v", p, err)
	}
	for labels, want := range map[string]string{
		"ready.http=/ ready.tcp=80":                              "satl.ready.tcp contradicts satl.ready.http: a task has one readiness probe",
		"ready.cmd=x ready.grpc=80":                              "satl.ready.cmd contradicts satl.ready.grpc",
		"ready.interval=1s":                                      "satl.ready.interval needs a probe: satl.ready.cmd, satl.ready.http",
		"ready.http=/":                                           "satl.ready.http.port is needed",
		"ready.tcp=Test":                                         `satl.ready.tcp must be a port from 1 to 65535, not "Test"`,
		"ready.tcp=80 ready.retries=0":                           "satl.ready.retries must be a number",
		"ready.tcp=80 ready.retries=1 ready.unroute-after=2":     "satl.ready.unroute-after duplicates satl.ready.retries",
		"ready.tcp=80 ready.action=replace":                      "satl.ready.action is unknown",
		"ready.cmd=[]":                                           "satl.ready.cmd names no command",
		"health.tcp=80 health.action=none health.return-after=2": "satl.health.return-after contradicts satl.health.action=none",
	} {
		if _, err := Resolve(Spec{Labels: labelsIn(labels)}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", labels, err, want)
		}
	}
}

func TestReturnAfter(t *testing.T) {
	s := Settings{Retries: 2, ReturnAfter: 3, Action: Unroute}
	var h Health
	var got string
	for _, result := range "pfpffppfpppf" {
		r := Result{}
		if result == 'f' {
			r.ExitCode = 1
		}
		h = judged(h, s, time.Time{}, r)
		got += map[bool]string{false: "s", true: "w"}[h.Withdrawn]
	}
	if want := "sssswwwwwwss"; got != want {
		t.Errorf("serving and withdrawn: %s, want %s", got, want)
	}
}

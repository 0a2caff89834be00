// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

func TestBusyAndPatience(t *testing.T) {
	s, started := Settings{Retries: 2}, time.Unix(1000, 0)
	h := judged(Health{}, s, started, Result{Start: started, End: started})
	for i, step := range []struct{ busy, withdrawn, replaced bool }{
		{busy: true}, {busy: true}, {}, {busy: true}, {},
		{withdrawn: true}, {withdrawn: true}, {withdrawn: true, replaced: true},
		{busy: true},
	} {
		at := started.Add(time.Duration(i) * 10 * time.Second)
		h = judged(h, s, started, Result{Start: at, End: at, ExitCode: -1, Busy: step.busy, Patience: 30 * time.Second})
		if h.Withdrawn != step.withdrawn || (h.ReplaceReason != "") != step.replaced {
			t.Errorf("result %d: withdrawn %t, reason %q; want %+v", i, h.Withdrawn, h.ReplaceReason, step)
		}
		if want := "unhealthy: 4/4 probes failed, last exit code -1"; step.replaced && h.ReplaceReason != want {
			t.Errorf("reason %q, want %q", h.ReplaceReason, want)
		}
	}
}

func TestInheritAutomatically(t *testing.T) {
	for image, want := range map[*v1.HealthConfig]time.Duration{
		nil:                             0,
		{Test: []string{"NONE"}}:        0,
		{Test: []string{"CMD", "true"}}: PublishedInterval,
		{Test: []string{"CMD", "true"}, Interval: time.Minute}: time.Minute,
	} {
		spec, err := Spec{Labels: map[string]string{LabelInherit: "auto", labelStartLimit: "5m"}}.WithImage(image)
		if err != nil {
			t.Fatal(err)
		}
		if p, err := Resolve(spec); err != nil || p.Probed != (want > 0) || p.Settings.Interval != want {
			t.Errorf("image %v: %+v, %v; want the interval %v", image, p, err, want)
		}
	}
}

func TestPublishedGateKeepsItsTimeout(t *testing.T) {
	if hc, _ := TightenSpec(nil, map[string]string{labelHTTP: "/", labelProfile: "gate"}); hc.Timeout != GateTimeout {
		t.Errorf("timeout %v, want %v", hc.Timeout, GateTimeout)
	}
}

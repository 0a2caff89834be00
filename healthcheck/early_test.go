// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/healthcheck/taskhealth"
	"satld/internal/model/policy"
)

var startingWithPreset = taskhealth.Facts{OfService: true, Rules: policy.Full.Grants()}

func TestWhichProbesAreEarly(t *testing.T) {
	command := []string{"CMD", "x"}
	for _, c := range []struct {
		hc     container.HealthConfig
		labels string
		early  bool
	}{
		{container.HealthConfig{Test: command}, "", true},
		{container.HealthConfig{Test: command, Interval: 5 * sec}, "", true},
		{container.HealthConfig{Test: command, Interval: 30 * sec, StartPeriod: time.Minute}, "", true},
		{container.HealthConfig{}, "health.http=/ health.port=80 health.start-limit=1m", true},
		{container.HealthConfig{}, "health.tcp=80", true},
		{container.HealthConfig{}, "health.grpc=80", true},
		{container.HealthConfig{}, "health.inherit=auto", true},
		{container.HealthConfig{}, "ready.tcp=80 ready.return-after=3", true},

		{container.HealthConfig{Test: command, StartInterval: 5 * sec}, "", false},
		{container.HealthConfig{Test: command}, "health.first=5s", false},
		{container.HealthConfig{}, "ready.tcp=80 ready.first=5s", false},
		{container.HealthConfig{}, "health.tcp=80 health.profile=automatic", false},
		{container.HealthConfig{}, "health.http=/ health.port=80 health.profile=gate", false},
	} {
		labels := map[string]string{}
		for label := range strings.FieldsSeq(c.labels) {
			name, value, _ := strings.Cut(label, "=")
			labels["satl."+name] = value
		}
		policy, err := Resolve(Spec{Healthcheck: &c.hc, Labels: labels})
		if err != nil {
			t.Fatal(err)
		}
		inBubble(t, func(t *testing.T, b *bench) {
			w := b.of("a", policy.Settings, always(0))
			b.Watch(withFacts(w, startingWithPreset))
			b.pass(100 * time.Millisecond)
			if got := b.health("a").Status; (got == Healthy) != c.early {
				t.Errorf("%+v: %v after 100 ms", c, got)
			}
		})
	}
}

func TestOnlyAnEarlyPassShows(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bench) {
		p := answers(func(n int) int { return max(0, 10-n) })
		w := b.of("a", Settings{Interval: time.Minute, Retries: 1}, p)
		b.Watch(withFacts(w, startingWithPreset))

		b.pass(475 * time.Millisecond)
		h := b.health("a")
		shows := len(h.Log) > 0 || h.Evidence.Failing() || b.log.Len() > 0
		if p.count() != 9 || shows || h.NextProbe.Sub(b.t0) != 5*sec {
			t.Errorf("after %d failures: %+v\n%s", p.count(), h, &b.log)
		}

		b.pass(30 * sec)
		b.heard("500ms a: starting -> healthy")
		if h := b.health("a"); p.count() != 10 || len(h.Log) != 1 || !h.Evidence.LastPassed {
			t.Errorf("after %d probes: %+v", p.count(), h)
		}
	})
}

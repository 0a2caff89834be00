// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"strings"
	"testing"

	"satld/internal/model/taskopts"
)

func TestKeysThatANetworkModeRulesOut(t *testing.T) {
	for mode, want := range map[string]struct {
		ports, sysctls int
		ignored        string
	}{"none": {0, 2, "ports"}, "host": {1, 1, "sysctls.net.core.somaxconn"}, "bridge": {1, 2, ""}} {
		p, warnings, err := load(t, Options{}, files{"compose.yaml": `services:
  web: {image: app, ports: ["80:80"], sysctls: [net.core.somaxconn=9, kernel.shmmax=9], network_mode: ` + mode + "}"})
		if err != nil {
			t.Fatalf("%s: %v", mode, err)
		}
		s := p.Stack.Services[0]
		if len(s.Ports) != want.ports || len(s.Sysctls) != want.sysctls {
			t.Errorf("%s: ports %v, sysctls %v", mode, s.Ports, s.Sysctls)
		}
		if got := s.Deploy.Labels[taskopts.LabelIgnored]; got != want.ignored || !strings.Contains(warnings, got) {
			t.Errorf("%s: ignored %q, want %q; warnings: %s", mode, got, want.ignored, warnings)
		}
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package portaddr

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/swarm"
)

func TestApply(t *testing.T) {
	for label, want := range map[string]string{
		"[::1]:81:80, 127.0.0.1:81:80/TCP": "[127.0.0.1 ::1] [invalid IP]",
		"[::ffff:10.0.0.1]::80/udp":        "[invalid IP] [10.0.0.1]",
		"127.0.0.1:81:80/udp":              "does not publish 81:80/udp",
		"127.0.0.1:81-82:80":               "does not publish 82:80/tcp",
		"81:80":                            "has no address",
		"127.0.0.1":                        "must list ports",
		"":                                 "must list ports",
		"[fe80::1]:81:80":                  "not supported",
	} {
		ports := []swarm.PortConfig{{Name: "web" + marker + "10.9.9.9", PublishedPort: 81, TargetPort: 80}, {TargetPort: 80, Protocol: "udp"}}
		err := Apply(&swarm.ServiceSpec{Annotations: swarm.Annotations{Labels: map[string]string{Label: label}}, EndpointSpec: &swarm.EndpointSpec{Ports: ports}})
		got := fmt.Sprint(Addrs(ports[0].Name), Addrs(ports[1].Name))
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) || !strings.HasPrefix(ports[0].Name, "web") {
			t.Errorf("%q: got %s in %v, want %s", label, got, ports, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range []string{"80", "127.0.0.1:81-82:80", "[::1]::53/udp"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		bindings, err := Parse(text)
		if err != nil {
			return
		}
		if again, err := Parse(bindings[0].String()); err != nil || again[0] != bindings[0] {
			t.Errorf("%s is read as %v, %v", bindings[0], again, err)
		}
	})
}

// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/swarm"
	"github.com/sirupsen/logrus"
)

func TestUsesOfFixedAddresses(t *testing.T) {
	var web swarm.Service
	web.Spec.Name = "mail_web"
	web.Spec.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{DNSConfig: &swarm.DNSConfig{Nameservers: []string{"192.0.2.5"}}}
	defer logrus.SetOutput(os.Stderr)
	for _, c := range []struct {
		web, resolver   string
		deployed        []swarm.Service
		refused, warned bool
	}{
		{},
		{web: "dns: 192.0.2.53, environment: [A=192.0.2.50, B=192.0.2.0/24, UNSET]"},
		{web: "dns: 192.0.2.5", refused: true},
		{web: "dns: 192.0.2.5", resolver: "profiles: [other]", refused: true},
		{web: `dns: "2001:db8:0::5"`, refused: true},
		{web: `extra_hosts: ["db:192.0.2.5"]`, refused: true},
		{web: "dns: 192.0.2.5", deployed: []swarm.Service{web}, warned: true},
		{web: `environment: ["URL=http://192.0.2.5:80/"]`, warned: true},
		{web: `command: ["--to=[2001:db8::5]:53"]`, warned: true},
		{resolver: "dns: 192.0.2.5", warned: true},
	} {
		p, _, err := load(t, Options{Name: "mail"}, files{"compose.yaml": fmt.Sprintf(`services:
  web: {image: app, %s}
  resolver: {image: app, networks: {default: {ipv4_address: 192.0.2.5, ipv6_address: "2001:db8::5"}}, %s}`, c.web, c.resolver)})
		if err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		logrus.SetOutput(&log)
		err = p.CheckFixedAddresses(c.deployed)
		const says = "does not lead to service resolver"
		if strings.Contains(fmt.Sprint(err), says) != c.refused || strings.Contains(log.String(), says) != c.warned {
			t.Errorf("web {%s}, resolver {%s}: error %v, warnings %q", c.web, c.resolver, err, log.String())
		}
	}
}

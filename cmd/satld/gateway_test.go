// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"fmt"
	"strings"
	"testing"

	"satld/internal/host/platform"
)

func TestGatewaySettings(t *testing.T) {
	for flags, want := range map[string]string{
		"": "0.0.0.0:80 0.0.0.0:443 []",
		"--gateway-http-addr off --gateway-https-addr [::1]:8443":    "invalid AddrPort [::1]:8443 []",
		"--gateway-trusted-proxies 192.0.2.7,10.1.2.3/8,2001:db8::1": "[192.0.2.7/32 10.0.0.0/8 2001:db8::1/128]",
		"--gateway-http-addr 80":                                     `--gateway-http-addr "80": must be [ADDRESS]:PORT`,
		"--gateway-http-addr :0":                                     "a port from 1 to 65535",
		"--gateway-https-addr :80":                                   "has the same port as --gateway-http-addr",
		"--gateway-trusted-proxies balancer":                         "must be an IP address",
		"--acme-directory http://ca.test":                            "must be a URL that begins with https://",
	} {
		c, err := load(platform.OS, strings.Fields(flags))
		got := fmt.Sprint(err)
		if cfg, _ := c.gatewayConfig(); err == nil {
			got = fmt.Sprint(cfg.HTTP, cfg.HTTPS, cfg.Trusted)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", flags, got, want)
		}
	}
}

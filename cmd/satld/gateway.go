// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"net/netip"
	"net/url"
	"strings"

	"satld/gateway"
	"satld/internal/model/route"
	"satld/jail/shim"
)

// off is the value of a setting that turns off what it is about.
const off = "off"

const letsEncrypt = "https://acme-v02.api.letsencrypt.org/directory"

// Flags of the gateway.
const (
	gatewayHTTPFlag  = "gateway-http-addr"
	gatewayHTTPSFlag = "gateway-https-addr"
)

// gatewayConfig returns the part of the gateway's configuration that comes from settings.
func (c Config) gatewayConfig() (cfg gateway.Config, err error) {
	if cfg.HTTP, err = parseGatewayAddr(gatewayHTTPFlag, c.GatewayHTTPAddr); err != nil {
		return cfg, err
	}
	if cfg.HTTPS, err = parseGatewayAddr(gatewayHTTPSFlag, c.GatewayHTTPSAddr); err != nil {
		return cfg, err
	}
	if cfg.HTTP.IsValid() && cfg.HTTP.Port() == cfg.HTTPS.Port() {
		return cfg, invalid(gatewayHTTPSFlag, c.GatewayHTTPSAddr, "has the same port as --"+gatewayHTTPFlag)
	}
	for _, text := range c.GatewayTrustedProxies {
		prefix, err := netip.ParsePrefix(text)
		if addr, notAddr := netip.ParseAddr(text); notAddr == nil {
			prefix, err = addr.Unmap().Prefix(addr.Unmap().BitLen())
		}
		if err != nil {
			return cfg, invalid("gateway-trusted-proxies", text, "must be an IP address, or a network such as 192.0.2.0/24")
		}
		cfg.Trusted = append(cfg.Trusted, prefix.Masked())
	}
	return cfg, nil
}

// parseGatewayAddr returns an invalid address for off, and the unspecified one for a bare port.
func parseGatewayAddr(flag, text string) (netip.AddrPort, error) {
	if text == off {
		return netip.AddrPort{}, nil
	}
	full := text
	if strings.HasPrefix(text, ":") {
		full = "0.0.0.0" + text
	}
	addr, err := netip.ParseAddrPort(full)
	if err != nil || addr.Port() == 0 {
		return netip.AddrPort{}, invalid(flag, text, "must be [ADDRESS]:PORT with an IP address and a port from 1 to 65535, or off")
	}
	return addr, nil
}

func (c Config) checkGateway() error {
	if u, err := url.Parse(c.ACMEDirectory); c.ACMEDirectory != off && (err != nil || u.Scheme != "https" || u.Host == "") {
		return invalid("acme-directory", c.ACMEDirectory, "must be a URL that begins with https://, or off")
	}
	_, err := c.gatewayConfig()
	return err
}

// acmeDirectory returns the URL of the ACME CA, or "".
func (c Config) acmeDirectory() string {
	if c.ACMEDirectory == off {
		return ""
	}
	return c.ACMEDirectory
}

// openGateway creates the keeper of the gateway, which starts no process until a service has a route.
func (d *daemon) openGateway() error {
	cfg, err := d.cfg.gatewayConfig()
	if err != nil {
		return err
	}
	program, err := shim.GenerationOf(d.self)
	if err != nil {
		return err
	}
	cfg.StateDir, cfg.Argv, cfg.Program = d.cfg.StateDir, []string{d.self, gateway.Command}, string(program)
	cfg.Table, cfg.Redescribe, cfg.Log = d.traffic, d.redescribe, d.log
	cfg.Fetch = func(ctx context.Context, hosts []string) (map[string]route.Certificate, error) {
		return d.cluster.Load().SiteCertificates(ctx, hosts)
	}
	d.gateway = gateway.New(cfg)
	return nil
}

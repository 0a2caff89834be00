// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"strings"

	"satld/healthcheck/probe"
	"satld/internal/model/advisory"
)

// NewProbe returns the probe that the settings ask for.
func NewProbe(s Settings, t probe.Target) probe.Probe {
	switch s.Kind {
	case HTTP, HTTPS:
		return &probe.HTTP{Target: t, Port: s.Port, Path: s.Path, Header: s.Header, Pass: s.Pass, Body: s.Body, TLS: s.TLS}
	case GRPC:
		return &probe.GRPC{Target: t, Port: s.Port, Service: s.Service, TLS: s.TLS}
	case TCP:
		return &probe.TCP{Target: t, Port: s.Port}
	case File:
		return &probe.File{Root: t.Root(), Path: s.Path}
	default:
		return &probe.Exec{Runner: t.Runner, ContainerID: t.ContainerID, Argv: s.Argv}
	}
}

// labelSettings returns the probe for the health label of an image. Its URL may need a login, or be gone.
func labelSettings(c advisory.Check) Settings {
	if c.Command != "" {
		return Settings{Kind: Exec, Argv: strings.Fields(c.Command)}
	}
	s := Settings{Kind: HTTP, Port: c.Port, Path: c.Path, Pass: probe.Codes{{Low: 200, High: 499}}}
	if c.Scheme == "https" {
		s.Kind, s.TLS = HTTPS, &probe.TLS{}
	}
	return s
}

// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
)

const (
	// envHost and envDockerHost are environment variables for the daemon's address. The first overrides
	// the second, and -H overrides both.
	envHost       = "SATL_HOST"
	envDockerHost = "DOCKER_HOST"
	// defaultHost is where satld listens by default.
	defaultHost = "unix:///var/run/satl.sock"
)

// ignoredEnv lists docker's environment variables that would make a command connect to
// another daemon, or enable features that satl does not have. satl does use DOCKER_CONFIG
// and DOCKER_AUTH_CONFIG, which hold registry logins.
var ignoredEnv = []string{
	"DOCKER_CONTEXT",
	"DOCKER_TLS", "DOCKER_TLS_VERIFY", "DOCKER_CERT_PATH",
	"DOCKER_CONTENT_TRUST", "DOCKER_CONTENT_TRUST_SERVER",
	"DOCKER_CUSTOM_HEADERS", "DOCKER_BUILDKIT",
	"DOCKER_CLI_HOOKS", "DOCKER_CLI_HINTS", "DOCKER_HIDE_LEGACY_COMMANDS",
	"DOCKER_CLI_OTEL_EXPORTER_OTLP_ENDPOINT",
}

// unsetIgnored removes the ignored variables from the environment with unset.
func unsetIgnored(unset func(string) error) {
	for _, name := range ignoredEnv {
		_ = unset(name) // fails for invalid names only
	}
}

// resolveHost returns the address of the daemon from the flag, the environment or
// the default, in this order. An absolute path names a unix socket.
func resolveHost(flag []string, env string) (string, error) {
	host := defaultHost
	switch {
	case len(flag) > 0:
		host = flag[0]
	case env != "":
		host = env
	}
	scheme, _, ok := strings.Cut(host, "://")
	switch {
	case host == "":
		return "", errors.New("satl: -H is empty: pass an address such as unix:///var/run/satl.sock, or omit it")
	case filepath.IsAbs(host):
		return "unix://" + host, nil
	case !ok:
		return "", fmt.Errorf("satl: invalid host %q: use an absolute path, unix:// or tcp://", host)
	case scheme == "ssh":
		// docker/cli's helper would run docker on the remote host.
		return "", fmt.Errorf("satl: ssh:// is not supported; forward the socket: ssh -nNT -L /tmp/satl.sock:/var/run/satl.sock %s", strings.TrimPrefix(host, "ssh://"))
	}
	return host, nil
}

// remoteHint returns what to add to a failed connection on a system that satld does not run on.
func remoteHint(system string) string {
	if system == "linux" || system == "freebsd" {
		return ""
	}
	return " satld runs on FreeBSD and Linux: forward its socket with ssh -L, and pass the local address with -H or " + envHost + "."
}

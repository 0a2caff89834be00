// SPDX-License-Identifier: BSD-2-Clause

package spec

import (
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"

	"satld/executor/internal/record"
	"satld/jail"
	"satld/jail/syslog"
)

func logConfig(driver string, options ...string) container.LogConfig {
	l := container.LogConfig{Type: driver, Config: map[string]string{}}
	for _, o := range options {
		name, value, _ := strings.Cut(o, "=")
		l.Config[name] = value
	}
	return l
}

// The errors are Docker's.
func TestLogConfig(t *testing.T) {
	for _, c := range []struct {
		config container.LogConfig
		want   string
	}{
		{logConfig(""), ""},
		{logConfig("none", "x=y"), ""},
		{logConfig("asdf"), "logger: no log driver named 'asdf' is registered"},
		{logConfig("json-file", "x=y"), "unknown log opt 'x' for json-file log driver"},
		{logConfig("local", "labels=y"), "unknown log opt 'labels' for log driver local"},
		{logConfig("json-file", "max-size=x"), "invalid size: 'x'"},
		{logConfig("json-file", "max-size=0"), "max-size must be a positive number"},
		{logConfig("json-file", "max-file=0"), "max-file cannot be less than 1"},
		{logConfig("json-file", "max-file=3"), ""},
		{logConfig("json-file", "compress=true"), "compress cannot be true when"},
		{logConfig("json-file", "compress=true", "max-size=1m", "max-file=2"), ""},
		{logConfig("local", "compress=true"), ""},
		{logConfig("json-file", "labels-regex=("), "missing closing )"},
		{logConfig("json-file", "mode=x"), "logger: logging mode not supported: x"},
		{logConfig("json-file", "mode=non-blocking", "max-buffer-size=4m"), ""},
		{logConfig("json-file", "max-buffer-size=4m"), "logger: max-buffer-size option is only supported with 'mode=non-blocking'"},
		{logConfig("syslog", "max-size=1m"), "unknown log opt 'max-size' for syslog log driver"},
		{logConfig("syslog", "syslog-address=http://x"), "unsupported scheme: 'http'"},
		{logConfig("syslog", "syslog-facility=x"), "invalid syslog facility"},
		{logConfig("syslog", "syslog-format=x"), "Invalid syslog format"},
		{logConfig("syslog", "cache-max-size=x"), "invalid size: 'x'"},
	} {
		_, err := ReadLogConfig(c.config)
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%+v: %v, want %q", c.config, err, c.want)
		}
	}
}

func TestSyslogDestination(t *testing.T) {
	for _, c := range []struct {
		config container.LogConfig
		want   syslog.Destination
	}{
		{logConfig("syslog"), syslog.Destination{Facility: 3, Tag: "0123456789ab"}},
		{
			logConfig("syslog", "syslog-address=udp://[::1]", "syslog-facility=local7", "syslog-format=rfc3164", "tag={{.Name}}/{{.ImageName}}"),
			syslog.Destination{Network: "udp", Address: "[::1]:514", Facility: 23, Format: syslog.RFC3164, Tag: "web/app:1"},
		},
		{logConfig("syslog", "syslog-address=unixgram:///run/x", "syslog-facility=5"), syslog.Destination{Network: "unixgram", Address: "/run/x", Facility: 5, Tag: "0123456789ab"}},
	} {
		r := record.Record{ID: "0123456789abcdef", Name: "web", Image: "app:1", Config: &container.Config{}, HostConfig: &container.HostConfig{LogConfig: c.config}}
		var s jail.Spec
		c.want.Hostname = "here"
		if err := SetLog(&s, r, "here"); err != nil || *s.Syslog != c.want {
			t.Errorf("%+v: %+v, %v, want %+v", c.config, s.Syslog, err, c.want)
		}
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"satld/internal/fault"
	"satld/internal/reason"
	"satld/jail"
	"satld/jail/syslog"
)

// facilities has the names of syslog's facilities by number. Docker has no names for 12 to 15.
var facilities = []string{
	"kern", "user", "mail", "daemon", "auth", "syslog", "lpr", "news", "uucp", "cron", "authpriv", "ftp", "", "", "", "",
	"local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7",
}

// syslogDestination returns the destination in the options of log driver syslog. The errors are
// Docker's.
func syslogDestination(options map[string]string) (*syslog.Destination, error) {
	d := &syslog.Destination{Format: syslog.Format(options["syslog-format"])}
	var err error
	if d.Network, d.Address, err = syslogAddress(options["syslog-address"]); err != nil {
		return nil, err
	}
	facility := cmp.Or(options["syslog-facility"], "daemon")
	if d.Facility = slices.Index(facilities, facility); d.Facility < 0 {
		if d.Facility, err = strconv.Atoi(facility); err != nil || d.Facility < 0 || d.Facility >= len(facilities) {
			return nil, errors.New("invalid syslog facility")
		}
	}
	if !slices.Contains([]syslog.Format{syslog.Local, syslog.RFC3164, syslog.RFC5424, syslog.RFC5424Micro}, d.Format) {
		return nil, errors.New("Invalid syslog format") //nolint:staticcheck // Docker's text
	}
	if d.Network == "tcp+tls" {
		_, skip := options["syslog-tls-skip-verify"]
		d.TLS = &syslog.TLS{CA: options["syslog-tls-ca-cert"], Cert: options["syslog-tls-cert"], Key: options["syslog-tls-key"], SkipVerify: skip}
	}
	return d, nil
}

func syslogAddress(s string) (network, address string, err error) {
	if s == "" {
		return "", "", nil
	}
	u, err := url.Parse(s)
	if err != nil {
		return "", "", err
	}
	switch u.Scheme {
	case "unix", "unixgram":
		return u.Scheme, u.Path, nil
	case "udp", "tcp", "tcp+tls":
		if _, _, err := net.SplitHostPort(u.Host); err == nil {
			return u.Scheme, u.Host, nil
		} else if !reason.MissingPort.Caused(err) {
			return "", "", err
		}
		return u.Scheme, net.JoinHostPort(strings.Trim(u.Host, "[]"), "514"), nil
	}
	return "", "", fmt.Errorf("unsupported scheme: '%s'", u.Scheme)
}

// setLog gives a spec for the runtime the settings of the container's log driver. hostname is the node's.
func setLog(s *jail.Spec, r Record, hostname string) error {
	l, err := readLogConfig(r.HostConfig.LogConfig)
	if err != nil {
		return err
	}
	s.LogMaxSize, s.LogMaxFiles, s.LogCompress, s.Syslog = l.maxSize, l.maxFiles, l.compress, l.syslog
	if s.Syslog == nil {
		return nil
	}
	s.Syslog.Hostname = hostname
	if s.Syslog.Tag, err = logTag(r); err != nil {
		return fault.Invalid("failed to initialize logging driver: %v", err)
	}
	return nil
}

// SPDX-License-Identifier: BSD-2-Clause

package spec

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/daemon/logger/templates"
	"github.com/docker/go-units"

	"satld/executor/internal/record"
	"satld/internal/model/reason"
	"satld/internal/util/fault"
	"satld/jail"
	"satld/jail/syslog"
)

// attributeOptions select what `docker logs --details` shows.
var attributeOptions = []string{"labels", "labels-regex", "env", "env-regex", "tag"}

// logOptions has the options of each driver, besides those of all drivers.
var logOptions = map[string][]string{
	"json-file": slices.Concat([]string{"max-size", "max-file", "compress"}, attributeOptions),
	"local":     {"max-size", "max-file", "compress"},
	"syslog": slices.Concat([]string{
		"syslog-address", "syslog-facility", "syslog-format",
		"syslog-tls-ca-cert", "syslog-tls-cert", "syslog-tls-key", "syslog-tls-skip-verify",
	}, attributeOptions),
}

// commonLogOptions can be used with every driver. A container never waits for its log driver,
// which is mode=non-blocking in Docker, and no buffer in memory limits its output.
var commonLogOptions = []string{"mode", "max-buffer-size", "cache-disabled", "cache-max-size", "cache-max-file", "cache-compress"}

// logSettings is what the options of a log driver mean.
type logSettings struct {
	MaxSize  int64 // 0 is the default, as in jail.Spec
	MaxFiles int
	compress bool
	syslog   *syslog.Destination // without Tag and Hostname; nil for other drivers
}

// ReadLogConfig returns what the options of a log driver mean, or Docker's error for them.
func ReadLogConfig(l container.LogConfig) (s logSettings, err error) {
	switch l.Type {
	case "":
		l.Type = "json-file"
	case "none":
		return s, nil // as in Docker, with any options; the log is for clients that are attached
	}
	if err := checkLogOptions(l); err != nil {
		return s, err
	}
	if l.Type == "syslog" {
		if s.syslog, err = syslogDestination(l.Config); err != nil {
			return s, fault.Invalid("%v", err)
		}
		// The files are a cache, as in Docker.
		l.Config = map[string]string{"max-size": l.Config["cache-max-size"], "max-file": l.Config["cache-max-file"], "compress": l.Config["cache-compress"]}
	}
	if err := s.readRotation(l); err != nil {
		return s, fault.Invalid("failed to initialize logging driver: %v", err)
	}
	for _, name := range []string{"labels-regex", "env-regex"} {
		if _, err := regexp.Compile(l.Config[name]); err != nil {
			return s, fault.Invalid("failed to initialize logging driver: %v", err)
		}
	}
	return s, nil
}

// checkLogOptions checks the names of options, and those of all drivers.
func checkLogOptions(l container.LogConfig) error {
	if m := l.Config["mode"]; m != "" && m != "blocking" && m != "non-blocking" {
		return fault.Invalid("logger: logging mode not supported: %s", m)
	}
	if size, ok := l.Config["max-buffer-size"]; ok {
		if l.Config["mode"] != "non-blocking" {
			return fault.Invalid("logger: max-buffer-size option is only supported with 'mode=non-blocking'")
		}
		if _, err := units.RAMInBytes(size); err != nil {
			return fault.Invalid("error parsing option max-buffer-size: %v", err)
		}
	}
	known, ok := logOptions[l.Type]
	if !ok {
		return fault.Invalid("logger: no log driver named '%s' is registered", l.Type)
	}
	for name := range l.Config {
		switch {
		case slices.Contains(known, name) || slices.Contains(commonLogOptions, name):
		case l.Type == "local":
			return fault.Invalid("unknown log opt '%s' for log driver local", name)
		default:
			return fault.Invalid("unknown log opt '%s' for %s log driver", name, l.Type)
		}
	}
	return nil
}

// readRotation reads the options that limit the files. An empty value counts as missing.
func (s *logSettings) readRotation(l container.LogConfig) (err error) {
	if v := l.Config["max-size"]; v != "" {
		if s.MaxSize, err = units.FromHumanSize(v); err != nil {
			return err
		}
		if s.MaxSize <= 0 {
			return fmt.Errorf("max-size must be a positive number")
		}
	}
	if v := l.Config["max-file"]; v != "" {
		if s.MaxFiles, err = strconv.Atoi(v); err != nil {
			return err
		}
		if s.MaxFiles < 1 {
			return fmt.Errorf("max-file cannot be less than 1")
		}
	}
	if v := l.Config["compress"]; v != "" {
		if s.compress, err = strconv.ParseBool(v); err != nil {
			return err
		}
		if s.compress && (s.MaxFiles == 1 || l.Type == "json-file" && (s.MaxFiles == 0 || s.MaxSize == 0)) {
			return fmt.Errorf("compress cannot be true when max-file is less than 2 or max-size is not set")
		}
	}
	return nil
}

// CheckLog checks the log driver of a container that is about to be created on this node.
func CheckLog(r record.Record) error {
	s, err := ReadLogConfig(r.HostConfig.LogConfig)
	if err != nil {
		return err
	}
	if d := s.syslog; d != nil && (d.Network == "unix" || d.Network == "unixgram") {
		if _, err := os.Stat(d.Address); err != nil {
			return fault.Invalid("%v", err)
		}
	}
	if _, err := LogTag(r); err != nil {
		return fault.Invalid("failed to initialize logging driver: %v", err)
	}
	return nil
}

// logInfo is what the template of log option tag can use: the fields and methods of Docker's
// logger.Info.
type logInfo struct {
	Config              map[string]string
	ContainerID         string
	ContainerName       string
	ContainerEntrypoint string
	ContainerArgs       []string
	ContainerImageID    string
	ContainerImageName  string
	ContainerEnv        []string
	ContainerLabels     map[string]string
	DaemonName          string
}

func (i logInfo) ID() string          { return record.ShortID(i.ContainerID) }
func (i logInfo) FullID() string      { return i.ContainerID }
func (i logInfo) Name() string        { return strings.TrimPrefix(i.ContainerName, "/") }
func (i logInfo) ImageID() string     { return record.ShortID(i.ContainerImageID) }
func (i logInfo) ImageFullID() string { return i.ContainerImageID }
func (i logInfo) ImageName() string   { return i.ContainerImageName }
func (i logInfo) Command() string {
	return strings.Join(append([]string{i.ContainerEntrypoint}, i.ContainerArgs...), " ")
}

// LogTag returns the value of log option tag. Log driver syslog has a default.
func LogTag(r record.Record) (string, error) {
	l := r.HostConfig.LogConfig
	text := l.Config["tag"]
	if text == "" && l.Type == "syslog" {
		text = "{{.ID}}"
	}
	if text == "" {
		return "", nil
	}
	t, err := templates.NewParse("log-tag", text)
	if err != nil {
		return "", err
	}
	info := logInfo{
		Config: l.Config, ContainerID: r.ID, ContainerName: "/" + r.Name, ContainerImageID: r.ImageID, ContainerImageName: r.Image,
		ContainerEnv: r.Config.Env, ContainerLabels: r.Config.Labels, DaemonName: "docker",
	}
	if len(r.Args) > 0 {
		info.ContainerEntrypoint, info.ContainerArgs = r.Args[0], r.Args[1:]
	}
	var b strings.Builder
	err = t.Execute(&b, info)
	return b.String(), err
}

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

// SetLog gives a spec for the runtime the settings of the container's log driver. hostname is the node's.
func SetLog(s *jail.Spec, r record.Record, hostname string) error {
	l, err := ReadLogConfig(r.HostConfig.LogConfig)
	if err != nil {
		return err
	}
	s.LogMaxSize, s.LogMaxFiles, s.LogCompress, s.Syslog = l.MaxSize, l.MaxFiles, l.compress, l.syslog
	if s.Syslog == nil {
		return nil
	}
	s.Syslog.Hostname = hostname
	if s.Syslog.Tag, err = LogTag(r); err != nil {
		return fault.Invalid("failed to initialize logging driver: %v", err)
	}
	return nil
}

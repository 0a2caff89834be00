// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/go-units"

	"satld/internal/fault"
	"satld/jail/logfile"
	"satld/jail/syslog"
)

// LogDrivers are the log drivers that satld has. They all keep the output in files of its own; see
// docs/docker-differences.md.
func LogDrivers() []string { return []string{"json-file", "local", "none", "syslog"} }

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
	maxSize  int64 // 0 is the default, as in jail.Spec
	maxFiles int
	compress bool
	syslog   *syslog.Destination // without Tag and Hostname; nil for other drivers
}

// CheckLogConfig returns Docker's error for an unknown log driver or an invalid option.
func CheckLogConfig(l container.LogConfig) error {
	_, err := readLogConfig(l)
	return err
}

// LogReadable reports whether `logs` works with the log driver of a container.
func LogReadable(l container.LogConfig) bool {
	disabled, _ := strconv.ParseBool(l.Config["cache-disabled"])
	return l.Type != "none" && (l.Type != "syslog" || !disabled)
}

func readLogConfig(l container.LogConfig) (s logSettings, err error) {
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
		if s.maxSize, err = units.FromHumanSize(v); err != nil {
			return err
		}
		if s.maxSize <= 0 {
			return fmt.Errorf("max-size must be a positive number")
		}
	}
	if v := l.Config["max-file"]; v != "" {
		if s.maxFiles, err = strconv.Atoi(v); err != nil {
			return err
		}
		if s.maxFiles < 1 {
			return fmt.Errorf("max-file cannot be less than 1")
		}
	}
	if v := l.Config["compress"]; v != "" {
		if s.compress, err = strconv.ParseBool(v); err != nil {
			return err
		}
		if s.compress && (s.maxFiles == 1 || l.Type == "json-file" && (s.maxFiles == 0 || s.maxSize == 0)) {
			return fmt.Errorf("compress cannot be true when max-file is less than 2 or max-size is not set")
		}
	}
	return nil
}

// checkLog checks the log driver of a container that is about to be created on this node.
func checkLog(r Record) error {
	s, err := readLogConfig(r.HostConfig.LogConfig)
	if err != nil {
		return err
	}
	if d := s.syslog; d != nil && (d.Network == "unix" || d.Network == "unixgram") {
		if _, err := os.Stat(d.Address); err != nil {
			return fault.Invalid("%v", err)
		}
	}
	if _, err := logTag(r); err != nil {
		return fault.Invalid("failed to initialize logging driver: %v", err)
	}
	return nil
}

// jsonLogPath returns the file in dir with a container's output in the format of Docker's json-file, or "" if it
// has none. The name is Docker's, because log shippers take the ID from it.
func (s Snapshot) jsonLogPath(dir string) string {
	if dir == "" || s.Started.IsZero() || s.HostConfig == nil || cmp.Or(s.HostConfig.LogConfig.Type, "json-file") != "json-file" {
		return ""
	}
	return filepath.Join(dir, s.ID, s.ID+"-json.log")
}

// LogRotation returns the size in bytes at which a file of the container's log is full, and how many are kept.
func (s Snapshot) LogRotation() (maxSize int64, maxFiles int, err error) {
	l, err := readLogConfig(s.HostConfig.LogConfig)
	return cmp.Or(l.maxSize, logfile.DefaultMaxSize), cmp.Or(l.maxFiles, logfile.DefaultMaxFiles), err
}

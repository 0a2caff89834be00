// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"path/filepath"

	"satld/jail/logfile"
)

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

// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"os"
	"path/filepath"

	"satld/executor/jsonlog"
)

// jsonLogsName is the directory of --json-logs in the state directory.
const jsonLogsName = "json-logs"

// jsonLogDir returns the directory of --json-logs, or "" if that is off.
func (c Config) jsonLogDir() string {
	if !c.JSONLogs {
		return ""
	}
	return filepath.Join(c.StateDir, jsonLogsName)
}

func (c Config) removeJSONLogs(context.Context) error {
	return os.RemoveAll(filepath.Join(c.StateDir, jsonLogsName))
}

// runJSONLogs writes the files of --json-logs until ctx ends. If that is off, it removes those of an earlier daemon,
// which would outlive their containers.
func (d *daemon) runJSONLogs(ctx context.Context) error {
	if d.cfg.JSONLogs {
		return (&jsonlog.Copier{Dir: d.cfg.jsonLogDir(), Containers: d.exec, Events: d.events, Logger: d.log}).Run(ctx)
	}
	if err := d.cfg.removeJSONLogs(ctx); err != nil {
		d.log.Warn("cannot remove JSON logs", "err", err)
	}
	return nil
}

// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"fmt"
	"os"
	"reflect"
	"strings"
)

// reloadOn reads the configuration again at each SIGHUP until ctx ends. Only the
// log level changes without a restart; other keys that differ are logged. An
// invalid configuration changes nothing.
func reloadOn(ctx context.Context, hup <-chan os.Signal, running Config, read func() (Config, error), l *logs) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-hup:
		}
		next, err := read()
		if err != nil {
			l.Error("configuration not reloaded", "err", err)
			continue
		}
		level, err := logLevel(next.LogLevel)
		if err != nil {
			l.Error("configuration not reloaded", "err", err)
			continue
		}
		l.level.Set(level)
		l.Info("configuration reloaded", "log_level", next.LogLevel)
		if keys := changedKeys(running, next); len(keys) > 0 {
			l.Warn("changed settings need a restart", "keys", strings.Join(keys, ","))
		}
	}
}

// changedKeys returns the keys that differ between two configurations, except
// log_level.
func changedKeys(a, b Config) (keys []string) {
	was, is := reflect.ValueOf(a), reflect.ValueOf(b)
	for i := range was.NumField() {
		key := was.Type().Field(i).Tag.Get("toml")
		if key != "-" && key != "" && key != "log_level" && fmt.Sprint(was.Field(i)) != fmt.Sprint(is.Field(i)) {
			keys = append(keys, key)
		}
	}
	return keys
}

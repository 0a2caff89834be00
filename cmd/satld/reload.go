// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"

	"satld/internal/host/program"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/internal/util/redact"
)

// settings are a configuration, with the password that it refers to.
type settings struct {
	Config
	password string // of the dashboard
}

// withPassword reads the password of a configuration.
func withPassword(c Config) (settings, error) {
	password, err := c.dashboardPassword()
	return settings{c, password}, c.file.attribute(err)
}

// values returns the value of each key as text. That of the password's file changes with the password.
func (s settings) values() map[string]string {
	values := map[string]string{}
	config := reflect.ValueOf(s.Config)
	for i := range config.NumField() {
		if key := config.Type().Field(i).Tag.Get("toml"); key != "-" {
			values[key] = fmt.Sprint(config.Field(i))
		}
	}
	values["dashboard_password_file"] += "\n" + s.password
	return values
}

// liveSetting is a group of keys that change without a restart.
type liveSetting struct {
	keys  []string
	apply func(settings) error
}

// firstStartKeys are stored in the cluster when it is created, so not even a restart applies them.
var firstStartKeys = []string{"cert_validity", "overlay_pool"}

// reloader applies changes of the configuration to the running daemon, and knows which it has not applied.
type reloader struct {
	start   settings
	read    func() (Config, error)
	hup     <-chan os.Signal
	log     *slog.Logger
	asked   chan chan error // requests of `satld reload`
	changed chan<- struct{} // gets a value when the result of unapplied may have changed

	mu      sync.Mutex
	live    []liveSetting
	running map[string]string // see settings.values
}

func newReloader(start settings, read func() (Config, error), hup <-chan os.Signal, changed chan<- struct{}, log *slog.Logger) *reloader {
	return &reloader{start: start, read: read, hup: hup, log: log, asked: make(chan chan error), changed: changed, running: start.values()}
}

// run applies the live settings of the start, and then reloads at each SIGHUP or request until ctx ends.
func (r *reloader) run(ctx context.Context, live []liveSetting) error {
	r.mu.Lock()
	r.live = live
	r.mu.Unlock()
	for _, s := range live {
		if err := s.apply(r.start); err != nil {
			return err
		}
	}
	for {
		answer := make(chan error, 1)
		select {
		case <-ctx.Done():
			return nil
		case <-r.hup:
		case answer = <-r.asked:
		}
		err := r.reload()
		if err != nil {
			r.log.Error("reload failed", "err", err)
		}
		loop.Nudge(r.changed)
		answer <- err
	}
}

// request reloads, and returns an error unless the whole configuration is in effect afterwards.
func (r *reloader) request(ctx context.Context) error {
	answer := make(chan error, 1)
	select {
	case <-ctx.Done():
		return ctx.Err()
	case r.asked <- answer:
	}
	if err := <-answer; err != nil {
		return fault.Conflict("%v", err)
	}
	return nil
}

// reload applies what it can. An invalid configuration changes nothing.
func (r *reloader) reload() error {
	next, err := r.readAgain()
	if err != nil {
		return fmt.Errorf("nothing was applied: %w", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	wanted := next.values()
	var applied []string
	var failures []error
	for _, s := range r.live {
		changed := slices.DeleteFunc(slices.Clone(s.keys), func(key string) bool { return wanted[key] == r.running[key] })
		if len(changed) == 0 {
			continue
		}
		if err := s.apply(next); err != nil {
			failures = append(failures, fmt.Errorf("apply %s: %w", strings.Join(changed, ", "), err))
			continue
		}
		for _, key := range changed {
			r.running[key] = wanted[key]
		}
		applied = append(applied, changed...)
	}
	r.log.Info("configuration reloaded", "applied", strings.Join(applied, ","))
	if len(failures) == 0 {
		return r.differences(wanted)
	}
	return errors.Join(failures...)
}

var errPipe = errors.New("a pipe cannot be read again")

// readAgain reads the settings. A pipe would block, or seem to be an empty file.
func (r *reloader) readAgain() (settings, error) {
	for _, path := range []string{r.start.file.path, r.start.DashboardPasswordFile} {
		if info, err := os.Stat(path); err == nil && info.Mode().Type() == fs.ModeNamedPipe {
			return settings{}, fmt.Errorf("%s: %w", path, errPipe)
		}
	}
	c, err := r.read()
	if err != nil {
		return settings{}, err
	}
	return withPassword(c)
}

// unapplied returns an error if the files differ from what the daemon runs with, whether or not a reload was tried.
func (r *reloader) unapplied() error {
	next, err := r.readAgain()
	if errors.Is(err, errPipe) {
		return nil
	}
	if err != nil {
		text := err.Error() // it quotes the value, and a dashboard without a password shows it
		return fmt.Errorf("satld can neither reload nor restart with it: %s", redact.Hide(text, redact.Passwords(text), program.Masked))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.differences(next.values())
}

// differences returns an error that names the keys with other values than the running ones, and what applies them.
func (r *reloader) differences(wanted map[string]string) error {
	keys := map[string][]string{} // by step
	for _, key := range slices.Sorted(maps.Keys(wanted)) {
		if wanted[key] != r.running[key] {
			keys[r.stepFor(key)] = append(keys[r.stepFor(key)], key)
		}
	}
	var steps []string
	for _, step := range slices.Sorted(maps.Keys(keys)) {
		steps = append(steps, step+" "+strings.Join(keys[step], ", "))
	}
	if len(steps) == 0 {
		return nil
	}
	return errors.New(strings.Join(steps, "; "))
}

func (r *reloader) stepFor(key string) string {
	if slices.Contains(firstStartKeys, key) {
		return "the cluster exists already, so it is too late to change"
	}
	if slices.ContainsFunc(r.live, func(s liveSetting) bool { return slices.Contains(s.keys, key) }) {
		return "run `satld reload` to apply"
	}
	return "restart satld to apply"
}

// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"satld/internal/host/platform"
)

// reloading is a reloader of a file, with one live setting for the dashboard and one that fails.
type reloading struct {
	*reloader
	t         *testing.T
	file      string
	passwords chan string // each that is applied
	signals   chan os.Signal
	news      chan struct{}
}

func startReloading(t *testing.T) reloading {
	r := reloading{t: t, file: writeConfig(t, ""), passwords: make(chan string, 1), signals: make(chan os.Signal), news: make(chan struct{}, 1)}
	read := func() (Config, error) { return load(platform.OS, []string{"--config", r.file}) }
	cfg, err := read()
	if err != nil {
		t.Fatal(err)
	}
	r.reloader = newReloader(settings{Config: cfg}, read, r.signals, r.news, slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() {
		done <- r.run(ctx, []liveSetting{
			{[]string{"metrics_addr"}, func(s settings) error {
				if s.MetricsAddr != "" {
					return errors.New("address in use")
				}
				return nil
			}},
			{[]string{"dashboard_addr", "dashboard_password_file"}, func(s settings) error { r.passwords <- s.password; return nil }},
		})
	}()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	<-r.passwords // that of the start
	return r
}

func (r reloading) write(path, text string) {
	r.t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		r.t.Fatal(err)
	}
}

// says checks that an error has a text, or for "" that there is none.
func (r reloading) says(err error, want string) {
	r.t.Helper()
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		r.t.Errorf("got %v, want %q", err, want)
	}
}

func (r reloading) applies(want string) {
	r.t.Helper()
	if got := <-r.passwords; got != want {
		r.t.Errorf("the password is %q, want %q", got, want)
	}
}

func TestReloadAppliesThePassword(t *testing.T) {
	r, password := startReloading(t), writeConfig(t, "first")
	r.says(r.unapplied(), "")
	r.write(r.file, fmt.Sprintf("dashboard_addr = '127.0.0.1:1'\ndashboard_password_file = %q", password))
	r.says(r.unapplied(), "run `satld reload` to apply dashboard_addr, dashboard_password_file")
	r.signals <- syscall.SIGHUP
	r.applies("first")
	<-r.news
	r.says(r.unapplied(), "")

	r.write(password, "second")
	r.says(r.unapplied(), "run `satld reload` to apply dashboard_password_file")
	r.says(r.request(t.Context()), "")
	r.applies("second")

	r.write(password, "")
	r.says(r.request(t.Context()), "the file is empty")
	r.write(r.file, "dashboard_addr = '127.0.0.1:1'")
	r.says(r.request(t.Context()), "")
	r.applies("")
}

func TestReloadNamesWhatItHasNotApplied(t *testing.T) {
	r := startReloading(t)
	for _, c := range []struct{ file, reload, status string }{
		{"sokcet = '/s'", "nothing was applied: configuration " + r.file + ": unknown key sokcet", "neither reload nor restart with it: configuration"},
		{"registry_mirrors = ['https://me:hunter2@mirror']", "must have only a scheme", "https://me:[masked]@mirror"},
		{"mtu = 1400\n[node_health]\nenabled = false", "restart satld to apply mtu, node_health", "restart satld to apply mtu, node_health"},
		{"cert_validity = '48h'", "too late to change cert_validity", "too late to change cert_validity"},
		{"metrics_addr = '127.0.0.1:1'", "apply metrics_addr: address in use", "run `satld reload` to apply metrics_addr"},
		{"", "", ""},
	} {
		r.write(r.file, c.file)
		r.says(r.request(t.Context()), c.reload)
		r.says(r.unapplied(), c.status)
	}

	r.write(r.file, "metrics_addr = '127.0.0.1:1'\ndashboard_addr = '127.0.0.1:2'")
	r.says(r.request(t.Context()), "address in use")
	r.applies("") // although the other setting has failed
}

// A shell's <(...) is empty the second time, which must not remove a password.
func TestPipeIsNotReloaded(t *testing.T) {
	r := startReloading(t)
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := errors.Join(syscall.Mkfifo(pipe, 0o600), os.Rename(pipe, r.file)); err != nil {
		t.Fatal(err)
	}
	r.says(r.request(t.Context()), "a pipe cannot be read again")
	r.says(r.unapplied(), "")
}

func TestLiveKeysExistAndAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## Reload\n")
	for _, s := range new(daemon).liveSettings(t.Context(), nil) {
		for _, key := range s.keys {
			if _, exists := (settings{}).values()[key]; !exists || !strings.Contains(section, "`"+key+"`") {
				t.Errorf("%s is no key, or is missing under Reload in configuration.md", key)
			}
		}
	}
}

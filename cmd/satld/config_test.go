// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/cluster/peers"
	"satld/test/testutil"
)

func writeConfig(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "satld.toml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestFlagsWinOverFile(t *testing.T) {
	path := writeConfig(t, "socket = \"/run/file.sock\"\nnetwork_name = \"file0\"\n")
	c, err := load("linux", []string{"--config", path, "--socket", "/run/flag.sock"})
	if err != nil {
		t.Fatal(err)
	}
	if c.Socket != "/run/flag.sock" || c.NetworkName != "file0" || c.StateDir != "/var/lib/satl" {
		t.Errorf("got %+v", c)
	}
}

func TestFileInEveryEncoding(t *testing.T) {
	for _, text := range testutil.Encodings("state_dir = \"/srv/büro\"\r\n\r\n") {
		if c, err := load("linux", []string{"--config", writeConfig(t, string(text))}); err != nil || c.StateDir != "/srv/büro" {
			t.Errorf("%q: %q, %v", text, c.StateDir, err)
		}
	}
}

func TestDefaultsByPlatform(t *testing.T) {
	if c := defaults("freebsd"); c.StateDir != "/var/db/satl" || c.Redirect != "pf" || c.Runtime != "ocijail" {
		t.Errorf("freebsd: %+v", c)
	}
	if c := defaults("linux"); c.StateDir != "/var/lib/satl" || c.Redirect != "nft" || c.Runtime != "runc" {
		t.Errorf("linux: %+v", c)
	}
}

func TestBadConfigurations(t *testing.T) {
	for name, tc := range map[string]struct {
		args []string
		file string
		want string
	}{
		"unknown flag":      {args: []string{"--bogus"}, want: "bogus"},
		"argument":          {args: []string{"serve"}, want: `unexpected argument "serve"`},
		"relative socket":   {args: []string{"--socket", "satl.sock"}, want: "--socket"},
		"long socket":       {args: []string{"--socket", "/" + strings.Repeat("x", 120)}, want: "too long"},
		"root as state":     {args: []string{"--state-dir", "/"}, want: "--state-dir"},
		"pool not a prefix": {args: []string{"--network-pool", "10.88.0.0"}, want: "--network-pool"},
		"pool with host":    {args: []string{"--network-pool", "10.88.0.1/16"}, want: "--network-pool"},
		"small mtu":         {args: []string{"--mtu", "575"}, want: "must be from 576 to 65535"},
		"large mtu":         {args: []string{"--mtu", "65536"}, want: "--mtu"},
		"small overlays":    {args: []string{"--overlay-pool", "10.89.0.0/21"}, want: "--overlay-pool"},
		"pools overlap":     {args: []string{"--network-pool", "10.88.0.0/16", "--overlay-pool", "10.88.16.0/20"}, want: "must not be inside --network-pool"},
		"long name":         {args: []string{"--network-name", "satl0123456789abc"}, want: "--network-name"},
		"redirect":          {args: []string{"--redirect", "iptables"}, want: "--redirect"},
		"no port":           {args: []string{"--listen-addr", "0.0.0.0"}, want: "--listen-addr"},
		"level":             {args: []string{"--log-level", "loud"}, want: "--log-level"},
		"format":            {args: []string{"--log-format", "xml"}, want: "--log-format"},
		"unknown key":       {file: "sokcet = \"/x\"\n", want: "unknown key sokcet"},
		"no time":           {args: []string{"--node-health-interval", "5"}, want: "node-health-interval"},
		"never asked":       {args: []string{"--node-health-concurrency", "0"}, want: "--node-health-concurrency"},
		"no miss":           {file: "[node_health]\nfailure_threshold = 0\n", want: "node_health.failure_threshold 0: must be"},
		"bare number":       {file: "[node_health]\ntimeout = 2\n", want: "node_health.timeout must be a duration"},
		"unknown in table":  {file: "[node_health]\nthreshold = 2\n", want: "unknown key node_health.threshold"},
		"wrong type":        {file: "socket = 3\n", want: "socket must be a string"},
	} {
		t.Run(name, func(t *testing.T) {
			args := tc.args
			if tc.file != "" {
				args = append(args, "--config", writeConfig(t, tc.file))
			}
			_, err := load("linux", args)
			if err == nil || !strings.Contains(err.Error(), tc.want) {
				t.Fatalf("got %v, want it to name %q", err, tc.want)
			}
		})
	}
}

func TestNodeHealth(t *testing.T) {
	c, err := load("linux", []string{"--config", writeConfig(t, "[node_health]\nenabled = false\ninterval = \"7s\"\n"), "--node-health-timeout", "1500ms"})
	if err != nil {
		t.Fatal(err)
	}
	want := peers.DefaultSettings()
	want.Enabled, want.Interval, want.Timeout = false, 7*time.Second, 1500*time.Millisecond
	if got := c.NodeHealth.settings(); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
	if w := c.NodeHealth.warning(); !strings.Contains(w, "node_health.enabled = false") {
		t.Errorf("warning %q", w)
	}
	if w := defaults("linux").NodeHealth.warning(); w != "" {
		t.Errorf("warning %q of the defaults", w)
	}
}

func TestMissingConfigFile(t *testing.T) {
	_, err := load("linux", []string{"--config", "/nonexistent/satld.toml"})
	if !errors.Is(err, os.ErrNotExist) {
		t.Fatalf("got %v", err)
	}
}

func TestErrorsNameFileAndKey(t *testing.T) {
	for text, want := range map[string]string{
		`"a\tb" = 1`:                     `unknown key "a\tb"`,
		`"C:\\x" = 1`:                    `unknown key "C:\\x"`,
		`["\u001b"]`:                     `unknown key "\x1b"`,
		`"" = 1`:                         `unknown key ""`,
		`- = 1`:                          `unknown key -`,
		`node_health = {"a\tb" = 1}`:     `unknown key node_health."a\tb"`,
		`log_level = "verbose"`:          `log_level "verbose": must be debug,`,
		`engine_version = "28"`:          `engine_version "28": must be three numbers`,
		`start_inactive = 1`:             "start_inactive must be true or false",
		`socket_path = "s"`:              `socket_path "s": must be an absolute path`,
		`state_dir = "/dev/null"`:        `state_dir "/dev/null": exists and is not a directory`,
		`json_logs = "yes"`:              "json_logs must be true or false",
		`socket = 2020-01-01`:            "socket must be a string",
		`workload_limit = 512`:           "workload_limit must be a size",
		`workload_limit = "much"`:        "workload_limit must be a size",
		`workload_limit = "9999999999T"`: "workload_limit must be a size",
		`workload_limit = "512"`:         `workload_limit "512B": must be from 16MiB to 64GiB`,
		`key_settle = 30`:                "key_settle must be a duration",
		`key_settle = "soon"`:            "key_settle must be a duration",
		`keyring_phase_settle_secs = -1`: "keyring_phase_settle_secs must be a number of seconds",
		`node_health.concurrency = "2"`:  "node_health.concurrency must be an integer",
		`[[node_health]]`:                "node_health must be a table",
		"\nsocket = /s":                  "line 2, column 10",
	} {
		path := writeConfig(t, text)
		var out strings.Builder
		if status := run([]string{"validate", "--config", path}, &out, &out); status == exitOK || !strings.Contains(out.String(), path+": "+want) {
			t.Errorf("%s: status %d, %q, want %q", text, status, &out, want)
		}
	}
	path := writeConfig(t, "Log_Level = \"info\"\nkey_settle = 0\n")
	if _, err := load("linux", []string{"--config", path, "--log-level", "loud"}); err == nil || !strings.HasPrefix(err.Error(), `--log-level "loud"`) {
		t.Errorf("a flag that overrides the file: %v", err)
	}
}

func TestRegistrySettings(t *testing.T) {
	file := writeConfig(t, `registry_mirrors = ["https://a"]`+"\n"+`insecure_registries = ["r.lan:5000", "10.0.0.0/8"]`)
	c, err := load("linux", []string{"--config", file, "--registry-mirrors", "https://b,https://c", "--registry-mirrors", "https://d"})
	if got := fmt.Sprint(c.RegistryMirrors, c.InsecureRegistries); err != nil || got != "[https://b https://c https://d] [r.lan:5000 10.0.0.0/8]" {
		t.Errorf("got %s, %v", got, err)
	}
	for text, want := range map[string]string{
		`registry_mirrors = "https://a"`:  "registry_mirrors must be a list of strings",
		`registry_mirrors = [1]`:          "registry_mirrors must be a list of strings",
		`registry_mirrors = ["a"]`:        `registry_mirrors "a": must be a URL`,
		`insecure_registries = ["*.lan"]`: `insecure_registries "*.lan": must be a host`,
		`registry_certs = "certs"`:        "must be an absolute path",
	} {
		if _, err := load("linux", []string{"--config", writeConfig(t, text)}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

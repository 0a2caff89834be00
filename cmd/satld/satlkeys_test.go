// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/internal/host/platform"
)

// allSatLKeys are the keys of SatL's configuration file, with values that differ from satld's defaults.
const allSatLKeys = `
socket_path = "/run/other.sock"
socket_group = "0"
state_dir = "/srv/satl"
node_name = "alpha"
pf_mode = "enforce"
network_name = "net0"
network_pool = "10.99.0.0/16"
egress_if = "eth9"
listen_addr = "0.0.0.0:2399"
advertise_addr = "192.0.2.4"
overlay_blackhole = "192.0.2.254"
cert_validity = "30d"
metrics_addr = "127.0.0.1:9323"
keyring_rotate_after_secs = 3600
keyring_phase_settle_secs = 30
`

func TestSatLConfiguration(t *testing.T) {
	c, err := load("linux", []string{"--config", writeConfig(t, allSatLKeys), "--log-target", "stdout"})
	if err != nil {
		t.Fatal(err)
	}
	want := defaults("linux")
	want.Socket, want.SocketGroup, want.StateDir, want.NodeName = "/run/other.sock", "0", "/srv/satl", "alpha"
	want.Redirect, want.NetworkName, want.NetworkPool, want.EgressIf = defaults(platform.OS).Redirect, "net0", "10.99.0.0/16", "eth9"
	want.ListenAddr, want.AdvertiseAddr, want.MetricsAddr = "0.0.0.0:2399", "192.0.2.4", "127.0.0.1:9323"
	want.CertValidity, want.LogOutput, want.notes = duration(30*24*time.Hour), outputStdout, c.notes
	want.KeyRotation, want.KeySettle = duration(time.Hour), duration(30*time.Second)
	want.file = c.file
	if !reflect.DeepEqual(c, want) {
		t.Errorf("got  %+v\nwant %+v", c, want)
	}
	t.Setenv("RUST_LOG", "debug")
	notes := c.satlNotes()
	for _, name := range []string{"socket_path", "pf_mode", "overlay_blackhole", "keyring_rotate_after_secs", "keyring_phase_settle_secs", "RUST_LOG"} {
		if !slices.ContainsFunc(notes, func(n string) bool { return strings.Contains(n, name) }) {
			t.Errorf("no note on %s in %q", name, notes)
		}
	}
}

// SatL's own sample has its defaults as comments.
func TestSatLDefaults(t *testing.T) {
	c, err := load("freebsd", []string{"--config", writeConfig(t, `network_name = "satl"`), "--redirect", "off"})
	if err != nil || c.NetworkName != "satl0" {
		t.Errorf("network %q, %v", c.NetworkName, err)
	}
	if _, err := load("linux", []string{"--config", writeConfig(t, `pf_mode = "on"`)}); err == nil || !strings.Contains(err.Error(), "pf_mode") {
		t.Errorf("an unknown pf_mode: %v", err)
	}
	for _, keys := range []string{"pf_mode = \"enforce\"\nredirect = \"off\"", "socket = \"/run/a\"\nsocket_path = \"/run/a\""} {
		if _, err := load("linux", []string{"--config", writeConfig(t, keys)}); err == nil || !strings.Contains(err.Error(), "use only one of them") {
			t.Errorf("%s: %v", keys, err)
		}
	}
	if _, err := os.Stat(defaultConfigFile("linux")); err == nil {
		t.Skip("this machine has a configuration file")
	}
	if _, err := load("linux", []string{"--config", defaultConfigFile("linux")}); err != nil {
		t.Errorf("the default file may be missing: %v", err)
	}
}

func TestShortCertValidity(t *testing.T) {
	for value, warns := range map[string]bool{"1m": true, "59m": true, "1h": false} {
		c, err := load("linux", []string{"--cert-validity", value})
		if err != nil || c.certValidity() != time.Hour || (c.certValidityWarning() != "") != warns {
			t.Errorf("%s: %v, valid for %s, warning %q", value, err, c.certValidity(), c.certValidityWarning())
		}
	}
	if _, err := load("linux", []string{"--cert-validity", "59s"}); err == nil {
		t.Error("59s is accepted")
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/ca"
	"github.com/spf13/pflag"

	"satld/internal/host/platform"
)

// satlKeys are the keys of SatL's configuration file that satld has under another name or does not
// need. All others have the same names here.
type satlKeys struct {
	SocketPath string `toml:"socket_path"`
	PFMode     string `toml:"pf_mode"`

	KeyringRotateAfter    *uint32 `toml:"keyring_rotate_after_secs"`
	KeyringPhaseSettleFor *uint32 `toml:"keyring_phase_settle_secs"`

	// This has no effect here, whatever its value is.
	OverlayBlackhole any `toml:"overlay_blackhole"`
}

// satlNames maps SatL's keys to satld's.
var satlNames = map[string]string{
	"socket_path": "socket", "pf_mode": "redirect", "keyring_rotate_after_secs": "key_rotation", "keyring_phase_settle_secs": "key_settle",
}

// checkKeys returns an error if a file has a setting under SatL's name and under satld's.
func checkKeys(keys []string) error {
	for _, theirs := range []string{"socket_path", "pf_mode"} {
		if ours := satlNames[theirs]; slices.Contains(keys, theirs) && slices.Contains(keys, ours) {
			return usageError{fmt.Errorf("%s is SatL's name for %s: use only one of them", theirs, ours)}
		}
	}
	return nil
}

// apply sets the fields of c that SatL's keys stand for. It returns a note on each key.
func (k satlKeys) apply(c *Config) (notes []string, err error) {
	if k.SocketPath != "" {
		c.Socket = k.SocketPath
		notes = append(notes, "socket_path is SatL's name for socket")
	}
	if k.PFMode != "" {
		if c.Redirect, err = redirectOf(k.PFMode); err != nil {
			return nil, err
		}
		notes = append(notes, fmt.Sprintf("pf_mode = %q is SatL's name for redirect = %q", k.PFMode, c.Redirect))
	}
	if k.OverlayBlackhole != nil {
		notes = append(notes, "overlay_blackhole has no effect: tunnels send nothing to unknown addresses")
	}
	for _, t := range []struct {
		name    string
		seconds *uint32
		to      *duration
	}{
		{"keyring_rotate_after_secs", k.KeyringRotateAfter, &c.KeyRotation},
		{"keyring_phase_settle_secs", k.KeyringPhaseSettleFor, &c.KeySettle},
	} {
		if t.seconds != nil {
			*t.to = duration(time.Duration(*t.seconds) * time.Second)
			notes = append(notes, fmt.Sprintf("%s is SatL's name for %s = %q", t.name, satlNames[t.name], *t.to))
		}
	}
	return notes, nil
}

// redirectOf returns the value of --redirect for one of SatL's pf_mode.
func redirectOf(mode string) (string, error) {
	filter := defaults(platform.OS).Redirect
	switch mode {
	case "enforce":
		return filter, nil
	case "disabled":
		return "off", nil
	case "check":
		if filter != "pf" {
			return "", usageError{errors.New(`pf_mode = "check" needs pf(4): use "enforce" or "disabled"`)}
		}
		return pfCheck, nil
	}
	return "", usageError{fmt.Errorf("pf_mode %q: must be enforce, check or disabled", mode)}
}

// satlFlags makes f accept SatL's names of flags.
func satlFlags(f *pflag.FlagSet) {
	f.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if name == "log-target" {
			name = "log-output"
		}
		return pflag.NormalizedName(name)
	})
}

// satlNotes returns what a user of SatL should know about the configuration.
func (c Config) satlNotes() []string {
	notes := slices.Clone(c.notes)
	if v := os.Getenv("RUST_LOG"); v != "" {
		notes = append(notes, fmt.Sprintf("RUST_LOG=%s has no effect: use --log-level", v))
	}
	return notes
}

// certValidity returns how long certificates are valid. SatL allows down to a minute, but SwarmKit would turn
// anything under an hour into 90 days.
func (c Config) certValidity() time.Duration {
	return max(time.Duration(c.CertValidity), ca.MinNodeCertExpiration)
}

// certValidityWarning returns a warning if certificates are valid for longer than configured, or "".
func (c Config) certValidityWarning() string {
	if c.certValidity() == time.Duration(c.CertValidity) {
		return ""
	}
	return fmt.Sprintf("cert_validity = %q is below the minimum: using 1h", c.CertValidity)
}

// SPDX-License-Identifier: BSD-2-Clause

package bsdsys

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"

	"satld/internal/host/command"
)

// Tools implements Filter with pfctl(8) and sysctl(8), for tests that give package pf a runner of their own.
// It does not know the limits, and sends no packets.
type Tools struct{ Run command.Runner }

// errEmptyAnchor is what pfctl of FreeBSD 15 says about an anchor without rules.
const errEmptyAnchor command.Message = "does not exist"

func (t Tools) pfctl(ctx context.Context, args ...string) (string, error) {
	return t.Run(ctx, command.New(append([]string{"pfctl"}, args...)...))
}

// FilterStatus implements Filter.
func (t Tools) FilterStatus(ctx context.Context) (FilterStatus, error) {
	info, err := t.pfctl(ctx, "-s", "info")
	return FilterStatus{Enabled: strings.Contains(info, "Status: Enabled")}, err
}

// RulesVersion implements Filter. It returns the rules themselves.
func (t Tools) RulesVersion(ctx context.Context, anchor string) (version string, err error) {
	for _, kind := range []string{"nat", "rules"} {
		args := []string{"-s", kind}
		if anchor != "" {
			args = append([]string{"-a", anchor, "-P"}, args...)
		}
		out, err := t.pfctl(ctx, args...)
		if err != nil && !errors.Is(err, errEmptyAnchor) {
			return "", err
		}
		version += out
	}
	return version, nil
}

// Anchors implements Filter.
func (t Tools) Anchors(ctx context.Context, parent string) ([]string, error) {
	args := []string{"-s", "Anchors"}
	if parent != "" {
		args = append([]string{"-a", parent}, args...)
	}
	out, err := t.pfctl(ctx, args...)
	if errors.Is(err, errEmptyAnchor) {
		return nil, nil
	}
	// FreeBSD 15 lists those further below too.
	return slices.DeleteFunc(strings.Fields(out), func(name string) bool { return path.Dir(name) != path.Clean(parent) }), err
}

// Skips implements Filter.
func (t Tools) Skips(ctx context.Context, name string) (bool, error) {
	out, err := t.pfctl(ctx, "-s", "Interfaces", "-v")
	return slices.Contains(strings.Split(out, "\n"), name+" (skip)"), err
}

// BlocksHost implements Filter.
func (Tools) BlocksHost(context.Context, netip.Prefix) (bool, error) {
	return false, errors.ErrUnsupported
}

// BlocksTasks implements Filter.
func (Tools) BlocksTasks(context.Context, netip.Prefix) (bool, error) {
	return false, errors.ErrUnsupported
}

// Tables implements Filter.
func (t Tools) Tables(ctx context.Context, anchor string) ([]string, error) {
	out, err := t.pfctl(ctx, "-a", anchor, "-s", "Tables")
	if errors.Is(err, errEmptyAnchor) {
		return nil, nil
	}
	return strings.Fields(out), err
}

// DeleteTable implements Filter.
func (t Tools) DeleteTable(ctx context.Context, anchor, name string) error {
	_, err := t.pfctl(ctx, "-a", anchor, "-t", name, "-T", "kill")
	return err
}

// Table implements Filter.
func (t Tools) Table(ctx context.Context, anchor, name string) ([]string, error) {
	out, err := t.pfctl(ctx, "-a", anchor, "-t", name, "-T", "show")
	if command.Refused(err) { // the message depends on the version
		err = fmt.Errorf("%w: %w", fs.ErrNotExist, err)
	}
	return strings.Fields(out), err
}

// SetTable implements Filter.
func (t Tools) SetTable(ctx context.Context, anchor, name string, entries []string) error {
	_, err := t.pfctl(ctx, append([]string{"-a", anchor, "-t", name, "-T", "replace"}, entries...)...)
	return err
}

// Text implements Sysctls.
func (t Tools) Text(ctx context.Context, oid string) (string, error) {
	out, err := t.Run(ctx, command.New("sysctl", "-n", oid))
	if errors.Is(err, command.ErrUnknownOID) {
		err = fmt.Errorf("%w: %w", fs.ErrNotExist, err)
	}
	return strings.TrimSpace(out), err
}

// Number implements Sysctls.
func (t Tools) Number(ctx context.Context, oid string) (int, error) {
	out, err := t.Text(ctx, oid)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(out)
}

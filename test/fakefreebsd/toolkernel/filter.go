// SPDX-License-Identifier: BSD-2-Clause

package toolkernel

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

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
)

// This file answers with pfctl(8) and sysctl(8). It does not know the limits of pf, and sends no packets.

// errEmptyAnchor is what pfctl of FreeBSD 15 says about an anchor without rules.
const errEmptyAnchor command.Message = "does not exist"

func (k kernel) pfctl(ctx context.Context, args ...string) (string, error) {
	return k.Run(ctx, command.New(append([]string{"pfctl"}, args...)...))
}

func (k kernel) FilterStatus(ctx context.Context) (bsdsys.FilterStatus, error) {
	info, err := k.pfctl(ctx, "-s", "info")
	return bsdsys.FilterStatus{Enabled: strings.Contains(info, "Status: Enabled")}, err
}

// RulesVersion returns the rules themselves.
func (k kernel) RulesVersion(ctx context.Context, anchor string) (version string, err error) {
	for _, kind := range []string{"nat", "rules"} {
		args := []string{"-s", kind}
		if anchor != "" {
			args = append([]string{"-a", anchor, "-P"}, args...)
		}
		out, err := k.pfctl(ctx, args...)
		if err != nil && !errors.Is(err, errEmptyAnchor) {
			return "", err
		}
		version += out
	}
	return version, nil
}

func (k kernel) Anchors(ctx context.Context, parent string) ([]string, error) {
	args := []string{"-s", "Anchors"}
	if parent != "" {
		args = append([]string{"-a", parent}, args...)
	}
	out, err := k.pfctl(ctx, args...)
	if errors.Is(err, errEmptyAnchor) {
		return nil, nil
	}
	// FreeBSD 15 lists those further below too.
	return slices.DeleteFunc(strings.Fields(out), func(name string) bool { return path.Dir(name) != path.Clean(parent) }), err
}

func (k kernel) Skips(ctx context.Context, name string) (bool, error) {
	out, err := k.pfctl(ctx, "-s", "Interfaces", "-v")
	return slices.Contains(strings.Split(out, "\n"), name+" (skip)"), err
}

func (kernel) BlocksHost(context.Context, netip.Prefix) (bool, error) {
	return false, errors.ErrUnsupported
}

func (kernel) BlocksTasks(context.Context, netip.Prefix) (bool, error) {
	return false, errors.ErrUnsupported
}

func (k kernel) Tables(ctx context.Context, anchor string) ([]string, error) {
	out, err := k.pfctl(ctx, "-a", anchor, "-s", "Tables")
	if errors.Is(err, errEmptyAnchor) {
		return nil, nil
	}
	return strings.Fields(out), err
}

func (k kernel) DeleteTable(ctx context.Context, anchor, name string) error {
	_, err := k.pfctl(ctx, "-a", anchor, "-t", name, "-T", "kill")
	return err
}

func (k kernel) Table(ctx context.Context, anchor, name string) ([]string, error) {
	out, err := k.pfctl(ctx, "-a", anchor, "-t", name, "-T", "show")
	if command.Refused(err) { // the message depends on the version
		err = fmt.Errorf("%w: %w", fs.ErrNotExist, err)
	}
	return strings.Fields(out), err
}

func (k kernel) SetTable(ctx context.Context, anchor, name string, entries []string) error {
	_, err := k.pfctl(ctx, append([]string{"-a", anchor, "-t", name, "-T", "replace"}, entries...)...)
	return err
}

func (k kernel) Text(ctx context.Context, oid string) (string, error) {
	out, err := k.Run(ctx, command.New("sysctl", "-n", oid))
	if errors.Is(err, command.ErrUnknownOID) {
		err = fmt.Errorf("%w: %w", fs.ErrNotExist, err)
	}
	return strings.TrimSpace(out), err
}

func (k kernel) Number(ctx context.Context, oid string) (int, error) {
	out, err := k.Text(ctx, oid)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(out)
}

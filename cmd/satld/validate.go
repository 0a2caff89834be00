// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"

	"satld/internal/host/finding"
	"satld/internal/host/platform"
	"satld/jail"
)

// validate checks the configuration, and prints the remarks on it.
func validate(c Config, stdout, _ io.Writer) error {
	if err := c.checkMachine(context.Background()); err != nil {
		return c.file.attribute(err)
	}
	if c.Runtime != defaults(platform.OS).Runtime { // whether the default one is installed is no matter of the configuration
		if err := jail.CheckRuntime(c.Runtime); err != nil {
			return c.file.attribute(invalid("runtime", c.Runtime, err.Error()))
		}
	}
	fmt.Fprintln(stdout, "configuration is valid")
	for _, f := range c.remarks() {
		if f.Severity == finding.Warning {
			fmt.Fprint(stdout, "warning: ")
		}
		fmt.Fprintln(stdout, f)
	}
	return nil
}

// checkMachine returns an error for a setting with which the daemon cannot start on this machine. It changes
// nothing, and ignores what a running daemon holds: its ports, its socket and its interfaces.
func (c Config) checkMachine(ctx context.Context) error {
	for _, f := range []struct {
		setting
		kind fs.FileMode
		stat func(string) (fs.FileInfo, error)
		not  string
	}{
		{setting{"socket", c.Socket}, fs.ModeSocket, os.Lstat, "exists and is not a socket"},
		{setting{"state-dir", c.StateDir}, fs.ModeDir, os.Stat, "exists and is not a directory"},
	} {
		switch info, err := f.stat(f.value); {
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrPermission): // the daemon creates it, as root
		case err != nil:
			return invalid(f.flag, f.value, err.Error())
		case info.Mode().Type() != f.kind:
			return invalid(f.flag, f.value, f.not)
		}
	}
	if err := c.checkUpgrade(ctx); err != nil && !errors.Is(err, fs.ErrPermission) {
		return err
	}
	if _, err := c.dashboardPassword(); err != nil {
		return err
	}
	for _, a := range c.listenAddrs() {
		if err := checkLocal(ctx, a.value); err != nil {
			return invalid(a.flag, a.value, "is not an address of this machine: "+err.Error())
		}
	}
	return nil
}

// checkLocal returns an error if no port can be opened on the host of an address.
func checkLocal(ctx context.Context, addr string) error {
	at, err := parseListenAddr(addr)
	if err != nil || at.host == "" {
		return err
	}
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(at.host, "0"))
	if op := new(net.OpError); errors.As(err, &op) {
		return op.Err // without port 0
	} else if err != nil {
		return err
	}
	return l.Close()
}

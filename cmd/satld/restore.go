// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"satld/cluster"
	"satld/internal/host/platform"
	"satld/internal/store/limits"
	"satld/internal/util/textfile"
)

// restore is `satld restore FILE [flags]`. It restores a backup to the state
// directory of this node, whose daemon must be stopped.
func restore(args []string, out, errOut io.Writer) error {
	var file string
	cfg, err := load(platform.OS, args, &file)
	if err != nil {
		return err
	}
	if file == "" {
		return usageError{errors.New("restore needs a backup file: satld restore FILE [flags]")}
	}
	log, err := newLogger(errOut, "warn", cfg.LogFormat)
	if err != nil {
		return err
	}
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := cfg.mountState(context.Background(), log); err != nil {
		return err
	}
	unlock, err := openState(context.Background(), cfg.StateDir, log)
	if err != nil {
		return err
	}
	defer unlock()
	limits.SetWorkload(int64(cfg.WorkloadLimit))
	info, err := cluster.Restore(cfg.StateDir, f, func() (string, error) { return readPassphrase(os.Stdin, errOut) }, log)
	if err != nil {
		return fmt.Errorf("restore %s: %w", file, err)
	}
	fmt.Fprintf(out, "Restored cluster %s as of %s to %s: %d services, %d nodes.\nThis node is now its only manager: node ID %s, name %s.\nStart satld to continue.\n",
		info.ClusterID, info.Taken.Format("2006-01-02T15:04:05Z"), cfg.StateDir, info.Services, info.Nodes, info.NodeID, info.Hostname)
	return nil
}

// readPassphrase returns the undecoded passphrase of a backup: a line from a terminal or a pipe, or a whole file.
func readPassphrase(in *os.File, prompt io.Writer) (string, error) {
	var data []byte
	info, err := in.Stat()
	switch {
	case err != nil:
	case term.IsTerminal(int(in.Fd())):
		fmt.Fprint(prompt, "Passphrase or unlock key of the backup: ")
		data, err = term.ReadPassword(int(in.Fd()))
		fmt.Fprintln(prompt)
	case info.Mode().IsRegular():
		data, err = io.ReadAll(in)
	default:
		data, err = textfile.ReadHead(in)
	}
	if err != nil {
		return "", fmt.Errorf("read the passphrase of the backup: %w", err)
	}
	if strings.TrimRight(string(data), "\r\n") == "" {
		return "", errors.New("the backup is encrypted: enter its passphrase, or the cluster's unlock key, on standard input")
	}
	return string(data), nil
}

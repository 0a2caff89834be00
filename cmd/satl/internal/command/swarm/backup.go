// SPDX-License-Identifier: BSD-2-Clause

package swarm

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"satld/api/satl"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/output"
	"satld/internal/util/textfile"
)

// newBackup returns `satl swarm backup`.
func newBackup(docker command.Cli) *cobra.Command {
	var passphraseFile string
	cmd := &cobra.Command{
		Use:   "backup [OPTIONS] FILE",
		Short: "Save the state of the cluster to a file, or to standard output (-)",
		Long: `Save the state of the cluster to a file, or to standard output (-).

The backup contains services, networks, secrets, nodes, join tokens and the key of the
cluster's certificate authority. It is encrypted with the passphrase in the given file or,
if the cluster has autolock, with the current unlock key. Keep either of them elsewhere:
without it, the backup is useless. With neither, it is not encrypted.

Run this on any manager; it works even while the cluster has no leader. To restore the
backup, run 'satld restore FILE'.`,
		Args: cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var in satl.BackupRequest
			if cmd.Flags().Changed("passphrase-file") { // an unset variable in a script must not turn encryption off
				text, err := readPassphrase(docker, passphraseFile)
				if err != nil {
					return err
				}
				in.Passphrase = text
			}
			return apiclient.SaveArchive(cmd.Context(), docker, http.MethodPost, "/swarm/backup", in, args[0])
		},
	}
	cmd.Flags().StringVar(&passphraseFile, "passphrase-file", "", "Encrypt with the first line of this file, or of standard input (-)")
	return cmd
}

// readPassphrase returns the first line of a file, or of standard input if the file is "-".
func readPassphrase(docker command.Streams, file string) (string, error) {
	var in io.Reader = docker.In()
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return "", fmt.Errorf("--passphrase-file: %w", err)
		}
		defer f.Close()
		in = f
	}
	head, err := textfile.ReadHead(in)
	if err != nil {
		return "", fmt.Errorf("read the passphrase: %w", err)
	}
	line, err := textfile.FirstLine(head)
	if err != nil {
		return "", fmt.Errorf("read the passphrase in %s: %w", file, err)
	}
	if line == "" {
		return "", fmt.Errorf("the first line of %s is empty: want a passphrase", file)
	}
	if line != strings.TrimSpace(line) {
		output.PrintLine(docker.Err(), "WARNING: the passphrase begins or ends with white space, which a restore needs too")
	}
	return line, nil
}

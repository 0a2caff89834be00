// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	units "github.com/docker/go-units"
	"github.com/spf13/cobra"

	"satld/api/satl"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/output"
)

// newMove returns `satl volume move`.
func newMove(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "move [OPTIONS] VOLUME NODE",
		Short: "Move a volume to another node, with the tasks that use it",
		Long: `Move a volume to another node, with the tasks that use it.

The tasks run while most of the data is copied. Then they stop, the rest is copied, and
they start on the other node.`,
		Args: cli.ExactArgs(2),
	}
	from := nodeFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return follow(cmd, docker, "move", args[0], *from, satl.MoveVolume{Node: args[1]})
	}
	return cmd
}

// newRollback returns `satl volume rollback`.
func newRollback(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rollback [OPTIONS] VOLUME SNAPSHOT",
		Short: "Return the data of a volume to a snapshot",
		Long: `Return the data of a volume to a snapshot.

All changes since the snapshot are lost. Tasks that use the volume stop, and start again
afterwards.`,
		Args: cli.ExactArgs(2),
	}
	force := cmd.Flags().Bool("force", false, "Also remove newer snapshots, where the file system cannot keep them")
	node := nodeFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return follow(cmd, docker, "rollback", args[0], *node, satl.RollbackVolume{Snapshot: args[1], Force: *force})
	}
	return cmd
}

// follow sends a request for a long operation on a volume, and shows its progress until it ends.
func follow(cmd *cobra.Command, docker command.Cli, operation, volume, node string, in any) error {
	resp, err := apiclient.Request(cmd.Context(), docker, http.MethodPost, volumePath(volume, "/"+operation, node, nil), in)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	down, err := showProgress(docker.Err(), docker.Err().IsTerminal(), resp.Body)
	if err != nil {
		return err
	}
	if down != "" {
		fmt.Fprintf(docker.Err(), "down for %s\n", down)
	}
	fmt.Fprintln(docker.Out(), volume)
	return nil
}

// progressInterval is how often showProgress prints how much was copied if the output is no terminal.
const progressInterval = 10 * time.Second

// showProgress prints the steps of an operation, and how much was copied. It returns how long a task was
// down, or "" if none was.
func showProgress(out io.Writer, terminal bool, stream io.Reader) (down string, err error) {
	lines := json.NewDecoder(stream)
	last := ""
	var printed time.Time
	end := func() {
		if terminal && last != "" {
			fmt.Fprintln(out)
		}
	}
	defer end()
	for {
		var p satl.VolumeProgress
		if err := lines.Decode(&p); err != nil {
			if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
				return "", errors.New("satld stopped answering: 'satl volume ls' shows where the volume is")
			}
			return "", fmt.Errorf("read the progress from satld: %w; 'satl volume ls' shows where the volume is", err)
		}
		if p.Down > 0 {
			down = output.Brief(p.Down)
		}
		switch {
		case p.Error != "":
			return "", errors.New("Error response from daemon: " + p.Error)
		case p.Done:
			return down, nil
		}
		isNew := p.Status != "" && p.Status != last
		if isNew {
			end()
		}
		last = cmp.Or(p.Status, last)
		text := output.Printable(last)
		if p.Bytes > 0 && (terminal || !isNew) {
			text += " " + units.HumanSize(float64(p.Bytes))
		}
		if terminal {
			fmt.Fprintf(out, "\r\x1b[K%s", text)
		} else if isNew || time.Since(printed) >= progressInterval {
			printed = time.Now()
			fmt.Fprintln(out, text)
		}
	}
}

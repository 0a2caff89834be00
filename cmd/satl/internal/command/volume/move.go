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
	"satld/internal/host/display"
	"satld/internal/model/volumeapi"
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
		return follow(cmd, docker, "rollback", args[0], *node, volumeapi.RollbackVolume{Snapshot: args[1], Force: *force})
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
	down, err := showProgress(docker.Err(), volume, operation, resp.Body)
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
func showProgress(out io.Writer, volume, operation string, stream io.Reader) (down string, err error) {
	board := display.NewBoard(display.Of(out), display.Hints{Terminal: "Ctrl-C calls the " + operation + " off, unless the data is in place already."})
	defer board.Clear()
	lines := json.NewDecoder(stream)
	row := display.Row{Name: volume, State: operation, Tone: display.Busy, Awaits: "preparing", Since: time.Now()}
	board.Set(volume, row)
	last := ""
	var printed time.Time
	for {
		var p volumeapi.VolumeProgress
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
			last, row.Since = p.Status, time.Now()
		}
		row.Awaits = cmp.Or(last, row.Awaits)
		line := last
		if p.Bytes > 0 {
			size := units.HumanSize(float64(p.Bytes))
			if row.Text = size + " copied"; !isNew {
				line += " " + size
			}
		}
		if isNew || time.Since(printed) >= progressInterval {
			row.Lines, printed = []string{line}, time.Now()
		}
		board.Set(volume, row)
	}
}

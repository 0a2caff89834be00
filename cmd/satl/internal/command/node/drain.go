// SPDX-License-Identifier: BSD-2-Clause

// Package node implements `satl node drain`.
package node

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"satld/api/satl"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/output"
	"satld/internal/util/loop"
)

// AddCommands adds `satl node drain`.
func AddCommands(root *cobra.Command, docker command.Cli) {
	cmdtree.Find(root, "node").AddCommand(newDrain(docker))
}

const (
	// drainPoll is the time between two requests for the progress of a drain.
	drainPoll = 250 * time.Millisecond
	// drainPatience is how long these requests may fail, as they do while satld restarts or
	// the managers elect a leader.
	drainPatience = time.Minute
)

// noDeadlineWarning keeps the way out of one emergency from causing the next.
const noDeadlineWarning = "WARNING: later drains of this node also stop all tasks at once, even if that costs a quorum. " +
	"After this one, run 'satl node update --label-rm satl.drain.deadline %s'"

// newDrain returns `satl node drain`.
func newDrain(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "drain [OPTIONS] NODE",
		Short: "Move all tasks away from a node, and wait until they have ended there",
		Long: `Move all tasks away from a node, and wait until they have ended there.

Tasks move with their service's update parallelism, and serve until their successors do.
Those that are left at the deadline are stopped. Containers of 'satl run' keep running.
A replica with its own data stays while its service needs it for a majority,
unless the deadline is 0s.

The drain continues if this command is interrupted. To end it, and to use the node again,
run 'satl node update --availability active NODE'.`,
		Args: cli.ExactArgs(1),
	}
	deadline := cmd.Flags().Duration("deadline", 0, "How long tasks may keep running; kept in the node's label satl.drain.deadline (default: that label, or 5m)")
	detach := cmd.Flags().BoolP("detach", "d", false, "Exit immediately instead of waiting for the tasks to end")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var in satl.DrainNode
		if cmd.Flags().Changed("deadline") {
			in.Deadline = deadline
		}
		var drain satl.NodeDrain
		if err := apiclient.Call(cmd.Context(), docker, http.MethodPost, apiclient.ObjectPath("nodes", args[0], "/drain"), in, &drain); err != nil {
			return err
		}
		if in.Deadline != nil && *in.Deadline == 0 {
			output.PrintLine(docker.Err(), noDeadlineWarning, drain.Node)
		}
		if !*detach {
			err := followDrain(cmd.Context(), docker.Err(), drain, func(ctx context.Context) (next satl.NodeDrain, err error) {
				err = apiclient.Call(ctx, docker, http.MethodGet, apiclient.ObjectPath("nodes", drain.NodeID, "/drain"), nil, &next)
				return next, err
			})
			if err != nil {
				return err
			}
		}
		fmt.Fprintln(docker.Out(), args[0])
		return nil
	}
	return cmd
}

// followDrain shows a drain until it ends. It returns nil only if all tasks of the node have ended.
func followDrain(ctx context.Context, out io.Writer, drain satl.NodeDrain, read func(context.Context) (satl.NodeDrain, error)) error {
	node := output.Printable(drain.Node)
	board := newDrainBoard(out, drain)
	drain, err := awaitDrain(ctx, board, drain, read)
	board.Keep()
	switch {
	case ctx.Err() != nil:
		fmt.Fprintln(out, "The drain continues in the background. "+howToEnd(node))
		return context.Cause(ctx)
	case errdefs.IsNotFound(err):
		return err
	case err != nil:
		return fmt.Errorf("cannot follow the drain of node %s, which continues: %w", node, err)
	case drain.State == satl.DrainNone:
		return fmt.Errorf("the drain of node %s was called off: its availability was changed", node)
	case drain.State == satl.DrainUnknown:
		return fmt.Errorf("node %s is down: its tasks are replaced, but it has not confirmed that they have ended", node)
	}
	printDrained(out, drain)
	return nil
}

// awaitDrain returns the first state of a drain in which it no longer runs.
func awaitDrain(ctx context.Context, board *drainBoard, drain satl.NodeDrain, read func(context.Context) (satl.NodeDrain, error)) (satl.NodeDrain, error) {
	board.show(drain)
	for answered := time.Now(); drain.State == satl.DrainRunning && loop.Sleep(ctx, drainPoll); {
		next, err := read(ctx)
		switch {
		case err == nil:
			drain, answered = next, time.Now()
			board.show(drain)
		case errdefs.IsNotFound(err), time.Since(answered) > drainPatience:
			return drain, err
		}
	}
	return drain, nil
}

func howToEnd(node string) string {
	return "To call it off, run `satl node update --availability active " + node + "`."
}

// printDrained says that the machine can go, and what speaks against that.
func printDrained(out io.Writer, drain satl.NodeDrain) {
	for _, t := range drain.Vacant {
		output.PrintLine(out, "WARNING: %s does not run yet: %s", t.Name, t.Detail)
	}
	verdict := "the machine can be stopped"
	if drain.KeepsQuorum {
		verdict += ", but the managers have no majority without it: until it returns, no task is replaced and nothing can be changed"
	}
	fmt.Fprintf(out, "node %s is drained: %s\n", output.Printable(drain.Node), verdict)
}

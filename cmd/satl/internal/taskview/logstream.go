// SPDX-License-Identifier: BSD-2-Clause

package taskview

import (
	"bytes"
	"fmt"
	"io"
	"net/url"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/pkg/stdcopy"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/cmdtree"
)

// logOptions returns the request for the flags of `service logs`. The details name the task of each line.
func logOptions(cmd *cobra.Command) container.LogsOptions {
	return container.LogsOptions{
		ShowStdout: true, ShowStderr: true, Details: true, Follow: cmdtree.IsSet(cmd, "follow"), Timestamps: cmdtree.IsSet(cmd, "timestamps"),
		Since: cmd.Flag("since").Value.String(), Tail: cmd.Flag("tail").Value.String(),
	}
}

// logLine is a frame of the daemon's logs, which has the form [TIME] DETAILS TEXT.
type logLine struct {
	stamp  []byte // with its space
	taskID string
	text   []byte
}

func parseLogLine(frame []byte, timestamps bool) (line logLine, _ error) {
	if timestamps {
		end := bytes.IndexByte(frame, ' ') + 1
		line.stamp, frame = frame[:end], frame[end:]
	}
	details, text, _ := bytes.Cut(frame, []byte(" "))
	attributes, err := url.ParseQuery(strings.ReplaceAll(string(details), ",", "&"))
	if err != nil {
		return line, fmt.Errorf("read the task of a log line: %w", err)
	}
	line.taskID, line.text = attributes.Get("com.docker.swarm.task.id"), text
	return line, nil
}

// copyLines calls show for each line of the logs, with the stream that it belongs to.
func copyLines(docker command.Streams, logs io.Reader, timestamps bool, show func(io.Writer, logLine) error) error {
	to := func(out io.Writer) io.Writer {
		return frameWriter(func(frame []byte) error {
			line, err := parseLogLine(frame, timestamps)
			if err != nil {
				return err
			}
			return show(out, line)
		})
	}
	_, err := stdcopy.StdCopy(to(docker.Out()), to(docker.Err()), logs)
	return err
}

// frameWriter gets one of the daemon's frames with each write of stdcopy.
type frameWriter func(frame []byte) error

func (w frameWriter) Write(frame []byte) (int, error) { return len(frame), w(frame) }

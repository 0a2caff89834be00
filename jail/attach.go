// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"fmt"
	"io"

	"satld/jail/internal/oci"
	"satld/jail/logfile"
	"satld/jail/shim"
)

// Attach implements Runtime.
func (o *output) Attach(ctx context.Context, id string, from OutputFrom, stdin io.Reader, stdout, stderr io.Writer) error {
	if err := oci.CheckID(id); err != nil {
		return err
	}
	if err := o.dir.Exists(id); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// Find the end of the log first: the client may start the container as
	// soon as it has attached, and must not miss its first output.
	r, err := o.dir.outputFrom(id, from)
	if err != nil {
		return fmt.Errorf("attach to container %s: %w", id, err)
	}
	defer r.Close()
	f, err := o.follow(ctx, id, max(1, r.Position().Segment))
	if err != nil {
		return fmt.Errorf("attach to container %s: %w", id, err)
	}
	if stdin != nil {
		if err := o.copyStdin(ctx, id, stdin); err != nil {
			return fmt.Errorf("attach to container %s: %w", id, err)
		}
	}
	begun := from == FromStart // otherwise the output begins with whatever the log has
	err = f.read(ctx, r, func(p logfile.Piece) error {
		if r.Skipped() && begun {
			return errRotated
		}
		begun = true
		w := stdout
		if p.Stream == logfile.Stderr {
			w = stderr
		}
		if w == nil {
			return nil
		}
		_, err := w.Write(p.Data)
		return err
	})
	switch {
	case err != nil:
		return err
	case r.Skipped() && begun:
		return errRotated
	case o.dir.OutputLost(id):
		return fmt.Errorf("%w: the container's log could not be written; is the disk full?", ErrOutputLost)
	}
	return nil
}

// copyStdin copies r to a container's stdin in the background, if it has one.
func (o *output) copyStdin(ctx context.Context, id string, r io.Reader) error {
	w, err := o.shim.holder(ctx, id).Stdin(ctx, id)
	if shim.IsKind(err, shim.KindNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	go func() {
		defer w.Close()
		if _, err := io.Copy(w, r); err == nil {
			shim.EndStdin(w)
		}
	}()
	return nil
}

// Resize implements Runtime.
func (o *output) Resize(ctx context.Context, id string, width, height uint16) error {
	if err := oci.CheckID(id); err != nil {
		return err
	}
	if err := o.dir.Exists(id); err != nil {
		return err
	}
	err := o.shim.retry(ctx, func() error { return o.shim.holder(ctx, id).Resize(ctx, id, width, height) })
	if shim.IsKind(err, shim.KindNotFound) {
		return oci.NotRunning(id)
	}
	return err
}

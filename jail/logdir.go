// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"satld/jail/internal/oci"
	"satld/jail/logfile"
	"satld/jail/shim"
)

// logDirs finds the logs of containers in the state directory.
type logDirs struct{ oci.StateDir }

// sharedLog returns the directory of a log that outlives the containers that write it
// (Spec.Log). The log directory of each container is then a link to it.
func (d logDirs) sharedLog(name string) string { return filepath.Join(string(d.Dir), "logs", name) }

// linkLog makes a new container continue the log of its spec at end, where its own output
// begins.
func (d logDirs) linkLog(spec Spec, end logfile.Position) error {
	if spec.Log == "" {
		return nil
	}
	if err := os.MkdirAll(d.sharedLog(spec.Log), 0o700); err != nil {
		return fmt.Errorf("create log of container %s: %w", spec.ID, err)
	}
	if err := os.WriteFile(d.File(spec.ID, shim.LogBeginName), []byte(end.String()), 0o600); err != nil {
		return fmt.Errorf("create log of container %s: %w", spec.ID, err)
	}
	// A relative link stays valid if the state directory is moved.
	if err := os.Symlink(filepath.Join("..", "..", "logs", spec.Log), d.Logs(spec.ID)); err != nil {
		return fmt.Errorf("create log of container %s: %w", spec.ID, err)
	}
	return nil
}

// keepOldLog saves the log that an older daemon kept in the container's own directory, which
// is about to be replaced.
func (d logDirs) keepOldLog(spec Spec) error {
	if spec.Log == "" {
		return nil
	}
	old, shared := d.Logs(spec.ID), d.sharedLog(spec.Log)
	if st, err := os.Lstat(old); err != nil || !st.IsDir() || oci.MayExist(shared) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(shared), 0o700); err != nil {
		return fmt.Errorf("keep log of container %s: %w", spec.ID, err)
	}
	if err := os.Rename(old, shared); err != nil {
		return fmt.Errorf("keep log of container %s: %w", spec.ID, err)
	}
	return nil
}

// logEnd returns the end of the log that a new container continues.
func (d logDirs) logEnd(spec Spec) (logfile.Position, error) {
	if spec.Log == "" {
		return logfile.Position{}, nil
	}
	end, err := logfile.End(d.sharedLog(spec.Log))
	if err != nil {
		return end, fmt.Errorf("read log of container %s: %w", spec.ID, err)
	}
	return end, nil
}

// revertLog removes what a container that could not be created has added to its log: messages
// of the runtime.
func (d logDirs) revertLog(spec Spec, end logfile.Position) error {
	dir := d.sharedLog(spec.Log)
	if spec.Log == "" || !oci.MayExist(dir) {
		return nil
	}
	if end == (logfile.Position{}) {
		return os.RemoveAll(dir)
	}
	return logfile.Revert(dir, end)
}

// logDir returns the directory of the log that q reads. The error is "not found" if there is
// neither a log nor a container.
func (d logDirs) logDir(id string, q LogQuery) (string, error) {
	if q.Log != "" {
		if err := oci.CheckID(q.Log); err != nil {
			return "", err
		}
		if dir := d.sharedLog(q.Log); oci.MayExist(dir) {
			return dir, nil
		}
	}
	return d.Logs(id), d.Exists(id)
}

// logReader returns a reader at the beginning of a container's log. It reads a shared log
// directly, because the link to that is removed when the container is restarted.
func (d logDirs) logReader(id string) *logfile.Reader {
	if target, err := os.Readlink(d.Logs(id)); err == nil {
		return logfile.NewReader(filepath.Join(d.Container(id), target))
	}
	return logfile.NewReader(d.Logs(id))
}

// outputFrom returns a reader at a place in a container's output.
func (d logDirs) outputFrom(id string, from OutputFrom) (*logfile.Reader, error) {
	switch from {
	case FromStart:
		return d.ownOutput(id)
	case FromLog:
		return d.logReader(id), nil
	}
	end, err := logfile.End(d.Logs(id))
	if err != nil {
		return nil, err
	}
	return d.logReaderAt(id, end)
}

// logReaderAt returns a reader at a position in a container's log.
func (d logDirs) logReaderAt(id string, at logfile.Position) (*logfile.Reader, error) {
	r := d.logReader(id)
	if err := r.SkipTo(at); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// ownOutput returns a reader at the beginning of a container's own output.
func (d logDirs) ownOutput(id string) (*logfile.Reader, error) {
	b, err := os.ReadFile(d.File(id, shim.LogBeginName))
	if errors.Is(err, fs.ErrNotExist) {
		return d.logReader(id), nil // the log is not shared
	}
	if err != nil {
		return nil, err
	}
	// A damaged position is the beginning of the log: too much output is better than none.
	begin, _ := logfile.ParsePosition(string(b))
	return d.logReaderAt(id, begin)
}

// ForgetLog implements Runtime.
func (m *Manager) ForgetLog(_ context.Context, name string) error {
	if err := oci.CheckID(name); err != nil {
		return err
	}
	if err := os.RemoveAll(m.dir.sharedLog(name)); err != nil {
		return fmt.Errorf("remove log %s: %w", name, err)
	}
	return nil
}

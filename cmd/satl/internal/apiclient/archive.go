// SPDX-License-Identifier: BSD-2-Clause

package apiclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"github.com/docker/cli/cli/command"

	"satld/api/satl"
	"satld/cmd/satl/internal/output"
)

// SaveArchive saves the response to a request of satld's own API to a file, or writes it to
// standard output if the file is "-".
func SaveArchive(ctx context.Context, docker command.Cli, method, path string, in any, file string) error {
	save := func(w io.Writer) error {
		resp, err := Request(ctx, docker, method, path, in)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if warning := resp.Header.Get(satl.WarningHeader); warning != "" {
			output.PrintLine(docker.Err(), "WARNING: %s", warning)
		}
		if _, err := io.Copy(w, resp.Body); err != nil {
			return fmt.Errorf("read the archive from satld: %w", err)
		}
		return nil
	}
	switch {
	case file != "-":
		return saveFile(file, save)
	case docker.Out().IsTerminal():
		return errors.New("cannot write an archive to a terminal: pass a file or redirect the output")
	}
	return save(docker.Out())
}

// saveFile writes the file at path with the given function. If it fails, the file does not
// change. The temporary file has an unpredictable name, because other users may be able to
// write to the directory.
func saveFile(path string, write func(io.Writer) error) (err error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // such as /dev/null or a pipe
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		return errors.Join(write(f), f.Close())
	}
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*") // with mode 0600
	if err != nil {
		return err
	}
	defer func() {
		if removeErr := os.Remove(f.Name()); err != nil && !errors.Is(removeErr, fs.ErrNotExist) {
			err = errors.Join(err, removeErr)
		}
	}()
	if err := errors.Join(write(f), f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	if runtime.GOOS == "windows" { // it cannot sync a directory
		return nil
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestRestoreWithoutFile(t *testing.T) {
	if err := restore([]string{"--help"}, io.Discard, io.Discard); !errors.Is(err, pflag.ErrHelp) {
		t.Errorf("--help: %v", err)
	}
	if err := restore([]string{"--state-dir", t.TempDir()}, io.Discard, io.Discard); !errors.As(err, new(usageError)) {
		t.Errorf("flags alone: %v", err)
	}
}

func TestRestoreTakesFileAmongFlags(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "missing.tar")
	for _, args := range [][]string{{file, "--state-dir", dir}, {"--state-dir", dir, file}, {"--state-dir", dir, file, "--log-format=json"}} {
		if err := restore(args, io.Discard, io.Discard); !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), file) {
			t.Errorf("%q: %v", args, err)
		}
	}
	if err := restore([]string{file, "--state-dir", dir, "other"}, io.Discard, io.Discard); !errors.As(err, new(usageError)) {
		t.Errorf("two files: %v", err)
	}
}

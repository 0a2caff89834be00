// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package volume

import (
	"path/filepath"
	"testing"

	"satld/internal/host/command"
	"satld/test/jailtest"
)

// newPool returns a root dataset in a new pool, and a state directory.
func newPool(t *testing.T) (root, dir string) {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return jailtest.Dataset(t, 256<<20), dir
}

// tool runs a command as an administrator would.
func tool(t testing.TB, argv ...string) string {
	t.Helper()
	out, err := command.Run(t.Context(), command.Command{Argv: argv, Timeout: mountTimeout})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

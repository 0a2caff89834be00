// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"satld/cluster"
	"satld/internal/host/atomicfile"
)

// stateFormat is raised with each change of the state directory that earlier releases cannot read.
const stateFormat = 2

// formatRecord is format.json in the state directory. Releases before 0.3.0 neither write nor read it.
type formatRecord struct {
	Format  int    `json:"format"`
	Version string `json:"version"` // of the satld that has opened the directory last; up to 0.7.0, of the first with that format
}

func formatPath(dir string) string { return filepath.Join(dir, "format.json") }

// readFormat returns the record of a state directory, which may have none, or an error if this satld cannot use it.
func readFormat(dir string) (r formatRecord, _ error) {
	data, err := os.ReadFile(formatPath(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	} else if err != nil {
		return r, err
	}
	if err := json.Unmarshal(data, &r); err != nil {
		return r, fmt.Errorf("%s is damaged (%w): delete it, unless a newer satld has used the directory", formatPath(dir), err)
	}
	if r.Format > stateFormat {
		return r, fmt.Errorf("the state directory %s was written by a newer satld: it has format %d, of version %q, and this one reads formats up to %d; "+
			"nothing was changed: install that version again", dir, r.Format, r.Version, stateFormat)
	}
	return r, nil
}

// checkUpgrade returns an error if this satld must not take a state directory over. It asks the other managers only until
// it has done so: afterwards, one that returns with an old release must not keep this node from starting.
func (c Config) checkUpgrade(ctx context.Context) error {
	last, err := readFormat(c.StateDir)
	if err != nil || last.Version == version || c.ForceNewCluster {
		return err
	}
	if err := cluster.CheckUpgrade(ctx, c.StateDir); err != nil {
		return fmt.Errorf("cannot upgrade this node to %s, and nothing was changed: %w", version, err)
	}
	return nil
}

func writeFormat(dir string) error {
	data, err := json.Marshal(formatRecord{stateFormat, version})
	if err != nil {
		return err
	}
	return atomicfile.WriteDurably(formatPath(dir), data, 0o600)
}

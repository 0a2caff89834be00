// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"satld/internal/host/atomicfile"
)

// stateFormat is raised with each change of the state directory that earlier releases cannot read.
const stateFormat = 2

// formatRecord is format.json in the state directory. Releases before 0.3.0 neither write nor read it.
type formatRecord struct {
	Format  int    `json:"format"`
	Version string `json:"version"` // of the satld that introduced the format here
}

func formatPath(dir string) string { return filepath.Join(dir, "format.json") }

// readFormat returns the format of a state directory, 0 if it names none, or an error if this satld cannot use it.
func readFormat(dir string) (int, error) {
	data, err := os.ReadFile(formatPath(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	var r formatRecord
	if err := json.Unmarshal(data, &r); err != nil {
		return 0, fmt.Errorf("%s is damaged (%w): delete it, unless a newer satld has used the directory", formatPath(dir), err)
	}
	if r.Format > stateFormat {
		return 0, fmt.Errorf("the state directory %s was written by a newer satld: it has format %d, of version %q, and this one reads formats up to %d; "+
			"nothing was changed: install that version again", dir, r.Format, r.Version, stateFormat)
	}
	return r.Format, nil
}

func writeFormat(dir string) error {
	data, err := json.Marshal(formatRecord{stateFormat, version})
	if err != nil {
		return err
	}
	return atomicfile.WriteDurably(formatPath(dir), data, 0o600)
}

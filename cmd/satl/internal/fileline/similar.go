// SPDX-License-Identifier: BSD-2-Clause

package fileline

import (
	"path/filepath"
	"slices"
	"strings"

	"satld/cmd/satl/internal/typo"
)

// createFile returns the next step for a file that is missing.
func createFile(path string) string {
	const step = "Create the file, or correct its path, which starts at the Compose file."
	name, others := filepath.Base(path), typo.NamesIn(filepath.Dir(path))
	for _, end := range []string{".example", ".sample", ".template", ".dist"} {
		if slices.Contains(others, name+end) {
			return "Copy " + name + end + " to " + name + ", and fill in its values."
		}
	}
	return didYouMean(name, others) + step
}

// maxNearby is how many files a hint names.
const maxNearby = 5

// FindComposeFile returns the next step for a current directory that has no Compose file.
func FindComposeFile() string {
	const step = "Change to the directory of the project, or name its file with --file."
	here, _ := filepath.Glob("*compose*.y*ml*") // only a bad pattern is an error
	below, _ := filepath.Glob("*/*compose.y*ml")
	found := slices.Concat(here, below)
	if len(found) == 0 {
		return step
	}
	return "Found " + strings.Join(found[:min(len(found), maxNearby)], ", ") + ". " + step
}

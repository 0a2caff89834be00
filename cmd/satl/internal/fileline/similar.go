// SPDX-License-Identifier: BSD-2-Clause

package fileline

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/cli"

	"satld/cmd/satl/internal/typo"
	"satld/internal/model/remedy"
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

// FindComposeFile returns the next step for a directory that has no Compose file.
func FindComposeFile(dir string) string {
	var misnamed, below []string
	for _, name := range typo.NamesIn(dir) {
		inside, lower := typo.NamesIn(filepath.Join(dir, name)), strings.ToLower(name)
		if i := slices.IndexFunc(cli.DefaultFileNames, func(n string) bool { return slices.Contains(inside, n) }); i >= 0 {
			below = append(below, filepath.Join(name, cli.DefaultFileNames[i]))
		} else if inside == nil && (strings.Contains(lower, "compose.y") || strings.Contains(lower, "-compose") || isYAMLOfCompose(lower)) {
			misnamed = append(misnamed, name)
		}
	}
	found := slices.Concat(misnamed, below)
	if len(found) == 0 {
		return "Change to the directory of the project, or name its file with --file."
	}
	step := "Found " + strings.Join(found[:min(len(found), maxNearby)], ", ") + ". "
	if len(misnamed) > 0 {
		return step + "Rename the file, as with " + remedy.Shell("mv", "./"+misnamed[0], cli.DefaultFileNames[0]) + ", or name it with --file."
	}
	return step + "Change to the directory of the project, as with " + remedy.Shell("cd", "./"+filepath.Dir(below[0])) + "."
}

// isYAMLOfCompose matches names such as compose.prod.yaml and docker-compse.yml.
func isYAMLOfCompose(name string) bool {
	isYAML := strings.HasSuffix(name, ".yml") || strings.HasSuffix(name, ".yaml")
	return isYAML && strings.Contains(name, "compose") || didYouMean(name, cli.DefaultFileNames) != ""
}

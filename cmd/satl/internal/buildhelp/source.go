// SPDX-License-Identifier: BSD-2-Clause

package buildhelp

import (
	"bytes"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/moby/patternmatcher"
	"github.com/moby/patternmatcher/ignorefile"

	"satld/cmd/satl/internal/typo"
)

// noSource tells why a file is not in the context. BuildKit has cleaned the path missing, so that it lacks any "..".
func (b Build) noSource(missing string, at instruction) help {
	name := strings.TrimPrefix(missing, "/")
	switch {
	case at.from != "":
		return help{
			"the stage or image " + at.from + " has no " + missing,
			"Check where it puts the file. The path starts at its root, and not at its WORKDIR.",
		}
	case at.keyword == "":
		return help{}
	}
	written := name
	for _, arg := range at.args[:max(len(at.args)-1, 0)] {
		if clean := path.Join("/", arg); clean == missing {
			written = arg
		} else if strings.HasPrefix(clean, missing+"/") && strings.ContainsAny(arg, "*?[") { // the directory of a pattern
			written = path.Clean(arg + strings.Repeat("/..", strings.Count(clean[len(missing):], "/")))
		}
	}
	if strings.HasPrefix(path.Clean(written), "../") {
		return help{
			written + " is outside the build context, and a build sees only the files in there",
			"Copy it into the context, or make a directory further up the context.",
		}
	}
	if b.Context == "" {
		return help{written + " is not in the build context", "Check the path, and whether .dockerignore excludes it."}
	}
	if exists(filepath.Join(b.Context, name)) {
		file, line, pattern := b.excluded(name)
		if line == 0 {
			return help{written + " is in " + b.Context + ", but the build does not see it", "Check whether its path leads through a link, out of the build context."}
		}
		return help{
			fmt.Sprintf("%s is excluded from the build by line %d of %s: %s", written, line, file, pattern),
			"Remove that line, or add the line !" + name + " at the end of that file.",
		}
	}
	absent := help{cause: written + " is not in the build context " + b.Context + ", where its path starts"}
	if near := b.nearMiss(name); near != "" {
		absent.step = "Did you mean " + near + "?"
	}
	return absent
}

func exists(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}

// excluded returns the line of an ignore file that keeps a path from the build, or 0.
func (b Build) excluded(name string) (file string, line int, pattern string) {
	for _, file = range []string{b.File + ".dockerignore", b.File + ".containerignore", filepath.Join(b.Context, ".dockerignore"), filepath.Join(b.Context, ".containerignore")} {
		text, err := os.ReadFile(file)
		if err != nil {
			continue
		}
		for i, l := range bytes.Split(text, []byte("\n")) { // the last one that matches decides
			patterns, err := ignorefile.ReadAll(bytes.NewReader(l))
			if err != nil || len(patterns) == 0 {
				continue
			}
			positive, exception := strings.CutPrefix(patterns[0], "!")
			if matches, err := patternmatcher.MatchesOrParentMatches(name, []string{positive}); err != nil || !matches {
				continue
			}
			if line, pattern = i+1, string(bytes.TrimSpace(l)); exception {
				line = 0
			}
		}
		break
	}
	return strings.TrimPrefix(file, b.Context+string(filepath.Separator)), line, pattern
}

// nearMiss returns the path in the context of which name is a misspelling, or "".
func (b Build) nearMiss(name string) (found string) {
	for part := range strings.SplitSeq(name, "/") {
		if !exists(filepath.Join(b.Context, found, part)) {
			names := typo.NamesIn(filepath.Join(b.Context, found))
			if part = typo.Nearest(part, names); part == "" {
				return ""
			}
		}
		found = path.Join(found, part)
	}
	return found
}

// SPDX-License-Identifier: BSD-2-Clause

package buildhelp

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/patternmatcher"
	"github.com/moby/patternmatcher/ignorefile"

	"satld/cmd/satl/internal/typo"
	"satld/internal/model/remedy"
)

// maxSearched bounds the search for a file in a large context. Like any error while looking, it only costs a suggestion.
const maxSearched = 20000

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
	absent := help{
		written + " is not in the build context " + b.Context,
		"Create it there, or correct the path, which starts at the context.",
	}
	if b.Context == "" {
		return help{written + " is not in the build context", "Check the path, and whether .dockerignore excludes it. It starts at the context, and cannot leave it with ../"}
	}
	if strings.HasPrefix(path.Clean(written), "../") {
		return help{written + " is outside the build context " + b.Context + ", and a build sees only the files in there", b.reach(filepath.Join(b.Context, written))}
	}
	local := filepath.Join(b.Context, name)
	if exists(local) {
		if file, line, pattern := b.excluded(name); line > 0 {
			return help{
				fmt.Sprintf("%s is excluded from the build by line %d of %s: %s", written, line, file, pattern),
				"Remove that line, or add the line !" + name + " at the end of that file.",
			}
		}
		if target, err := os.Readlink(local); err == nil {
			return help{written + " is a link to " + target + ", which the build does not see", "Put the file itself into the build context."}
		}
		return help{written + " is in " + b.Context + ", but the build does not see it", "Check whether its path leads through a link, out of the build context."}
	}
	parent := filepath.Join(filepath.Dir(b.Context), name)
	switch near := b.nearMiss(name); {
	case filepath.IsAbs(written) && exists(written):
		absent.step = "Even a path with a leading slash starts at the context. Copy it there, and name the copy."
		if inside := relative(b.Context, written); filepath.IsLocal(inside) {
			absent.step = "Even a path with a leading slash starts at the context: write " + inside + "."
		}
	case near != "":
		absent.step = "Did you mean " + near + "?"
	case exists(parent) && filepath.IsLocal(relative(b.Context, parent)):
		absent.step = "The path starts at the context: write " + relative(b.Context, parent) + "."
	default:
		if below := b.search(name); below != "" {
			absent.step = "Did you mean " + below + "? The path starts at the context."
		} else if exists(parent) {
			absent.step = "It is in the directory above. " + b.reach(parent)
		}
	}
	return absent
}

func exists(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}

// relative returns the path to a file from a directory, if there is one.
func relative(dir, file string) string {
	if rel, err := filepath.Rel(dir, file); err == nil {
		return filepath.ToSlash(rel)
	}
	return file
}

// reach returns how to use a file that is outside the context.
func (b Build) reach(file string) string {
	if !exists(file) {
		return "There is no " + file + " either. Put it into the context, and name it without ../"
	}
	top := b.Context
	for !filepath.IsLocal(relative(top, file)) && top != filepath.Dir(top) {
		top = filepath.Dir(top)
	}
	paths := fmt.Sprintf("Then write %s here, and put %s/ before the other sources of COPY and ADD.", relative(top, file), relative(top, b.Context))
	const start = "Copy it into the context, or move the context up"
	if b.Project == "" {
		here, _ := os.Getwd() // without it, the paths are absolute
		return start + ", as in " + remedy.Command("build", "-f", relative(here, b.File), relative(here, top)) + ". " + paths
	}
	keys := fmt.Sprintf("\n  build:\n    context: %q\n", relative(b.Project, top))
	if filepath.IsLocal(relative(top, b.File)) { // unlike the copy of dockerfile_inline
		keys += fmt.Sprintf("    dockerfile: %q\n", relative(top, b.File))
	}
	return start + " in the Compose file:" + keys + paths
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
	return relative(b.Context, file), line, pattern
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

// search returns the shortest path in the context that ends with name, or "".
func (b Build) search(name string) (found string) {
	var seen int
	_ = fs.WalkDir(os.DirFS(b.Context), ".", func(p string, e fs.DirEntry, _ error) error {
		switch seen++; {
		case seen > maxSearched:
			return fs.SkipAll
		case strings.HasSuffix(p, "/"+name) && (found == "" || len(p) < len(found)):
			found = p
		case slices.Contains([]string{".git", "node_modules", ".venv"}, path.Base(p)) && e.IsDir():
			return fs.SkipDir
		}
		return nil
	})
	return found
}

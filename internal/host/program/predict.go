// SPDX-License-Identifier: BSD-2-Clause

package program

import (
	"bytes"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"
)

// maxShell is how many bytes of a shell are searched for a name.
const maxShell = 8 << 20

// builtins are the reserved words and the commands that common shells need no file for.
var builtins = strings.Fields(`. alias bg break builtin case cd chdir command continue coproc declare echo enable eval exec exit
	export false fg for function getopts hash if jobs kill let local mapfile print printf pushd pwd read readarray readonly
	return select set setvar shift shopt source test time times trap true type typeset ulimit umask unalias unset until wait while`)

var (
	// assignment matches NAME=VALUE before a command, unless the value may contain another command.
	assignment = regexp.MustCompile(`^(\w+)=(?:[\w./:,@${}+-]|'[^']*'|"[\w./:,@${} +-]*")*[ \t]+`)
	// plainWord matches a command's name that the shell does not expand, and that does not define a function.
	plainWord = regexp.MustCompile(`^(?:exec[ \t]+)?([\w./][\w./+-]*)[ \t]*(?:$|[\n;&|]|[ \t][^ \t(])`)
)

// Predict returns the defect with which a command is going to fail, or nil if the files show none. It looks at the
// command's program and, in "sh -c LINE", at the first program of the line.
func (c Container) Predict(argv []string) *Defect {
	if d := c.PredictProgram(argv); d != nil {
		return d
	}
	if len(argv) < 3 || !slices.Contains(shells, path.Base(argv[0])) || argv[1] != "-c" {
		return nil
	}
	name := firstProgram(argv[2])
	if name == "" {
		return nil
	}
	d := c.PredictProgram([]string{name})
	if d != nil && c.mayBeApplet(argv[0], name) {
		return nil
	}
	return d
}

// PredictProgram is Predict for the command's own program only.
func (c Container) PredictProgram(argv []string) *Defect {
	// The arguments are left out, because a shell may cope with a flawed script.
	d := c.Inspect(Failure{Argv: argv[:min(1, len(argv))], ExitCode: -1})
	if d != nil && d.Kind == NoLoader && c.OS == "freebsd" {
		return nil // the kernel has other places for a loader
	}
	return d
}

// firstProgram returns the program that a shell line begins with and depends on, or "" if that is not plain.
func firstProgram(line string) string {
	line = strings.TrimSpace(line)
	for m := assignment.FindStringSubmatch(line); m != nil; m = assignment.FindStringSubmatch(line) {
		if m[1] == "PATH" {
			return ""
		}
		line = line[len(m[0]):]
	}
	m := plainWord.FindStringSubmatch(line)
	if m == nil || slices.Contains(builtins, m[1]) || hasFallback(line) {
		return ""
	}
	return m[1]
}

// mayBeApplet reports whether a shell's binary contains a name. Some builds of busybox run their applets without a file.
func (c Container) mayBeApplet(shell, name string) bool {
	if strings.Contains(name, "/") {
		return false
	}
	file, _, err := c.look(shell)
	if err != nil {
		return true
	}
	r, err := c.Files.Open(file)
	if err != nil {
		return true
	}
	defer r.Close()
	binary, err := io.ReadAll(io.LimitReader(r, maxShell))
	return err != nil || bytes.Contains(binary, []byte("\x00"+name+"\x00"))
}

// SPDX-License-Identifier: BSD-2-Clause

package program

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Failure is a command that has failed.
type Failure struct {
	Argv     []string
	ExitCode int    // negative if it did not start
	Output   string // of the command or the runtime; the end is enough
}

// These match how shells, env(1), runtimes and dynamic loaders complain.
var (
	notFound = regexp.MustCompile(`([\w./+-]+): (?:command )?not found$|exec: "([\w./+-]+)": (?:executable file not found|stat .*no such file)|'([\w./+-]+)' not found in \$PATH`)
	refused  = regexp.MustCompile(`(?i)([\w./+-]+)"?:(?: \S+: bad interpreter:| cannot execute(?: binary file)?:)? ` +
		`(?:required file not found|no such file or directory|permission denied|exec format error|is a directory)$`)
	noLibrary = regexp.MustCompile(`error while loading shared libraries: ([\w./+-]+): cannot open|Error loading shared library ([\w./+-]+): No such|Shared object "([\w./+-]+)" not found`)
	badFormat = regexp.MustCompile(`(?i)exec format error`)
	denied    = regexp.MustCompile(`(?i)permission denied`)
	gibberish = regexp.MustCompile(`(?m)^(\S+): (?:\d+: Syntax error: |.*ELF.*: not found$)`)
	// fallback matches the command after "||", unless that only sets the exit code.
	fallback = regexp.MustCompile(`\|\|[\s({]*([^\s;|)]+)`)
)

func (f Failure) lastLine() string {
	output := strings.TrimSpace(f.Output)
	return output[strings.LastIndexByte(output, '\n')+1:]
}

// Names reports whether a program is a word of the command.
func (f Failure) Names(program string) bool {
	return slices.Contains(strings.Fields(strings.Join(f.Argv, " ")), program)
}

// notRun reports whether the exit code is that of a shell which could not execute a program.
func (f Failure) notRun() bool { return f.ExitCode == 126 || f.ExitCode == 127 || f.ExitCode < 0 }

// blamed returns the program that the last line complains about, if that explains the exit code. After
// "curl ... || exit 1" it does, but not after "curl ... || wget ...".
func (f Failure) blamed(complaint *regexp.Regexp) string {
	m := complaint.FindStringSubmatch(f.lastLine())
	if m == nil {
		return ""
	}
	program := cmp.Or(m[1:]...)
	if f.notRun() {
		return program
	}
	command := strings.Join(f.Argv, " ")
	if hasFallback(command[strings.LastIndex(command, program)+1:]) {
		return ""
	}
	// Other programs complain in the same words about their data.
	if ran := regexp.MustCompile(`(?:^|-c |[;&|(] ?|exec )` + regexp.QuoteMeta(program) + `(?:$|[\s;&|)])`); !ran.MatchString(command) {
		return ""
	}
	return program
}

// hasFallback reports whether a shell line has a command after "||" that does more than set the exit code.
func hasFallback(line string) bool {
	return slices.ContainsFunc(fallback.FindAllStringSubmatch(line, -1), func(next []string) bool {
		return !slices.Contains([]string{"exit", "false"}, path.Base(next[1]))
	})
}

// NotFound returns the program that the output reports as missing, if that explains the failure, or "". Shells say
// the same about a script without its interpreter, so only Inspect knows for sure.
func (f Failure) NotFound() string { return f.blamed(notFound) }

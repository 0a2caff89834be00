// SPDX-License-Identifier: BSD-2-Clause

package compat

import (
	"errors"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"satld/test/testutil"
)

// satld runs a command line that starts no daemon, and returns its output and whether it succeeded.
func satld(t *testing.T, bin string, args ...string) (string, bool) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), filepath.Join(bin, "satld"), args...).CombinedOutput()
	if !errors.As(err, new(*exec.ExitError)) {
		check(t, err)
	}
	return string(out), err == nil
}

var (
	flagInHelp  = regexp.MustCompile(`(?m)^ +(?:-\w, )?(--[a-z-]+)`)
	unknownFlag = regexp.MustCompile(`unknown flag: (--[a-z-]+)`)
)

// accepted returns the flags that a command of satld accepts, or nil if there is no such command.
// Every type of flag takes the value 0, and --help ends the command before it does anything.
func accepted(t *testing.T, bin, command string, flags []string) []string {
	t.Helper()
	args := strings.Fields(command)
	for _, f := range flags {
		args = append(args, f+"=0")
	}
	out, ok := satld(t, bin, append(args, "--help")...)
	if m := unknownFlag.FindStringSubmatch(out); !ok && m != nil && slices.Contains(flags, m[1]) {
		return accepted(t, bin, command, slices.DeleteFunc(slices.Clone(flags), func(f string) bool { return f == m[1] }))
	}
	if !ok {
		t.Fatalf("satld %s: %s", args, out)
	}
	return flags
}

// commandInHelp matches a command of satld in a line of its help.
var commandInHelp = regexp.MustCompile(`(?m)^(?:  | +satld )([a-z]+(?: FILE)?)(?:   | \[flags\]|$)`)

// satldFlags returns the commands in the help of satld, each alone and with each flag that it accepts.
// It tries the flags in the help, and others that may be aliases.
func satldFlags(t *testing.T, bin string, others []string) (lines []string) {
	t.Helper()
	help, _ := satld(t, bin, "--help")
	flags := slices.Clone(others)
	for _, m := range flagInHelp.FindAllStringSubmatch(help, -1) {
		flags = append(flags, m[1])
	}
	slices.Sort(flags)
	flags = accepted(t, bin, "", slices.Compact(flags))
	for _, f := range flags {
		lines = append(lines, "satld "+f)
	}
	for _, m := range commandInHelp.FindAllStringSubmatch(help, -1) {
		lines = append(lines, "satld "+m[1])
		if m[1] == "version" {
			continue // it ignores its arguments
		}
		for _, f := range accepted(t, bin, m[1], flags) {
			lines = append(lines, "satld "+m[1]+" "+f)
		}
	}
	return lines
}

// flagCandidates returns the words in the code of satld that could be flags.
func (s *source) flagCandidates() (flags []string) {
	for _, word := range s.literals("satld/cmd/satld", `^[a-z]+(-[a-z]+)+$`) {
		flags = append(flags, "--"+word)
	}
	return flags
}

func TestSatldFlags(t *testing.T) {
	t.Parallel()
	testutil.Slow(t, "builds satld")
	bin, err := built()
	check(t, err)
	flags := regexp.MustCompile(`--[a-z-]+`).FindAllString(strings.Join(recorded(t, "satld"), " "), -1)
	compare(t, "satld", "satld validate --none", in(satldFlags(t, bin, append(flags, "--none"))))
}

// configKeys returns a line of TOML for each key that the structs of cmd/satld declare.
func configKeys(daemon *types.Package) (lines []string) {
	var add func(prefix string, s *types.Struct)
	add = func(prefix string, s *types.Struct) {
		for i := range s.NumFields() {
			key, typ := reflect.StructTag(s.Tag(i)).Get("toml"), strings.TrimPrefix(s.Field(i).Type().String(), "*")
			switch table, isTable := s.Field(i).Type().Underlying().(*types.Struct); {
			case key == "" || key == "-":
			case isTable:
				add(prefix+key+".", table)
			case typ == "[]string":
				lines = append(lines, prefix+key+` = ["a"]`)
			case strings.HasSuffix(typ, "byteSize"):
				lines = append(lines, prefix+key+` = "1GiB"`)
			case typ == "bool":
				lines = append(lines, prefix+key+" = true")
			case typ == "int" || typ == "uint32":
				lines = append(lines, prefix+key+" = 1")
			default:
				lines = append(lines, prefix+key+` = "1s"`)
			}
		}
	}
	for _, name := range []string{"Config", "satlKeys"} {
		if obj := daemon.Scope().Lookup(name); obj != nil {
			add("", obj.Type().Underlying().(*types.Struct))
		}
	}
	return lines
}

// undecoded matches the errors for an unknown key and for a value of the wrong type.
var undecoded = regexp.MustCompile(`unknown key|line 1\b|\.toml: [\w.]+ must be `)

// readsKey reports whether satld can decode a file with one line. It may still refuse the value.
func readsKey(t *testing.T, bin, line string) bool {
	t.Helper()
	file := filepath.Join(t.TempDir(), "satld.toml")
	check(t, os.WriteFile(file, []byte(line+"\n"), 0o600))
	out, _ := satld(t, bin, "validate", "--config", file)
	return !undecoded.MatchString(out)
}

func TestConfigKeys(t *testing.T) {
	t.Parallel()
	testutil.Slow(t, "builds satld")
	bin, err := built()
	check(t, err)
	if readsKey(t, bin, "socket = true") {
		t.Error("a value of the wrong type is not noticed")
	}
	compare(t, "keys", "none = 1", func(line string) bool { return readsKey(t, bin, line) })
}

// satlCommands returns the commands and flags of satl in a tree. Its help omits aliases and hidden
// ones, so it is compiled with a file that prints them. TestReleasedCommands compares them.
func satlCommands(t *testing.T, tree string) []string {
	t.Helper()
	printer, err := filepath.Abs("testdata/print_commands.go")
	check(t, err)
	overlay := filepath.Join(t.TempDir(), "overlay.json")
	check(t, os.WriteFile(overlay, []byte(`{"Replace": {"cmd/satl/zz_print_commands.go": "`+printer+`"}}`), 0o600))
	out, err := goTool(tree, "run", "-overlay", overlay, "./cmd/satl")
	check(t, err)
	return strings.Split(strings.TrimSpace(out), "\n")
}

// SPDX-License-Identifier: BSD-2-Clause

package program

import (
	"strconv"
	"strings"

	"satld/internal/util/fault"
)

// Masked stands for a value that may be a secret.
const Masked = "[masked]"

// Split divides what a command has in the place of its program. rest is a variable's value or the arguments, if they
// are there by mistake, and head ends with the separator.
func Split(name string) (head, rest string) {
	name = strings.TrimSpace(name)
	end := strings.IndexAny(name, "= \t\n")
	if end < 0 {
		return name, ""
	}
	return name[:end+1], strings.TrimSpace(name[end+1:])
}

// Mask hides that rest in the error of a runtime that could not execute a command, because it may hold a password.
// The error may be nil.
func Mask(err error, argv []string) error {
	if err == nil || len(argv) == 0 {
		return err
	}
	head, rest := Split(argv[0])
	if rest == "" {
		return err
	}
	name, shown := argv[0], head+Masked
	return fault.Reword(err, strings.NewReplacer(strconv.Quote(name), strconv.Quote(shown), name, shown).Replace)
}

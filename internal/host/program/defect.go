// SPDX-License-Identifier: BSD-2-Clause

// Package program finds out why a command of a container cannot be executed. The kernel only says "no such file
// or directory" or "exec format error", so it reads the program, its interpreter and its dynamic loader.
package program

import "fmt"

// Kind classifies a Defect. Records hold it, so the words never change.
type Kind string

// The kinds of defects, with what their Detail is.
const (
	Missing        Kind = "missing"
	Unsplit        Kind = "unsplit"    // the program's name includes its arguments
	Assignment     Kind = "assignment" // NAME=VALUE is in the place of the program
	NotAFile       Kind = "not-a-file"
	NotExecutable  Kind = "not-executable" // the mode
	CRLF           Kind = "crlf"
	ByteOrderMark  Kind = "byte-order-mark"
	NoInterpreter  Kind = "no-interpreter"  // its path
	NoLoader       Kind = "no-loader"       // its path
	NoLibrary      Kind = "no-library"      // its name
	OtherProcessor Kind = "other-processor" // which
	OtherSystem    Kind = "other-system"    // which
	UnknownFormat  Kind = "unknown-format"
)

// Defect is why a program cannot be executed. It quotes no arguments, which may hold a password.
type Defect struct {
	Kind    Kind   `json:"kind"`
	Program string `json:"program"`
	Detail  string `json:"detail,omitempty"`
}

// Explain returns the defect as a clause, and its remedy as a sentence.
func (d Defect) Explain() (cause, remedy string) {
	var format string
	switch d.Kind {
	case Missing:
		format, remedy = "%[1]s is not in the image", "Correct the command or the PATH, or install the program in the image."
	case Unsplit:
		format, remedy = "%[1]s and its arguments are given as one word", "Give each argument separately, or let a shell run the command."
	case Assignment:
		format, remedy = "%[1]s is given as the program", "Set the variable in the environment, or let a shell run the command."
	case NotAFile:
		format, remedy = "%[1]s is not a regular file", "Check the path, and what is copied or mounted there."
	case NotExecutable:
		format, remedy = "%s is not executable (mode %s)", "Give it the mode 0755: in the image, on the host, or as the mode of its config."
	case CRLF:
		format, remedy = "%[1]s has Windows line endings (CRLF)", "Save it with LF line endings. In Git, eol=lf in .gitattributes keeps them."
	case ByteOrderMark:
		format, remedy = "%[1]s begins with a byte order mark", "Save it as UTF-8 without one, so that it begins with #!."
	case NoInterpreter:
		format, remedy = "%s needs the interpreter %s, which is not in the image", "Install that in the image, or correct the script's first line."
	case NoLoader:
		format, remedy = "%s needs the dynamic loader %s, which is not in the image", "Link it statically, or use an image with the C library that it was built for."
	case NoLibrary:
		format, remedy = "%s needs the library %s, which is not found", "Install the library in the image, or add its directory to LD_LIBRARY_PATH."
	case OtherProcessor:
		format, remedy = "%s is built for another processor (%s)", "Build the program and its image for the node's processor."
	case OtherSystem:
		format, remedy = "%s is built for another operating system (%s)", "Build it for the node's system."
		if d.Detail == linux {
			remedy = "Build it for FreeBSD, or use an image for Linux on a node that has linux(4) loaded."
		}
	case UnknownFormat:
		format, remedy = "%[1]s is neither a binary nor a script that begins with #!", "If it is a script, add a first line such as #!/bin/sh."
	default: // of a later release
		return fmt.Sprintf("%s cannot be executed (%s)", d.Program, d.Kind), "Check the file in the image."
	}
	return fmt.Sprintf(format, d.Program, d.Detail), remedy
}

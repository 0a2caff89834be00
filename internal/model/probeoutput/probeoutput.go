// SPDX-License-Identifier: BSD-2-Clause

// Package probeoutput reads what the commands of probes print. They often end in "|| exit 1", so that only their
// output tells why they have failed.
package probeoutput

import (
	"regexp"
	"strconv"
)

var (
	httpStatus = regexp.MustCompile(`(?:returned error: |ERROR |HTTP Error |HTTP/[\d.]+ )([45]\d\d)\b|(?i:error:? )(429|503)\b`)
	timedOut   = regexp.MustCompile(`(?im)timed out|^Terminated$`)
	cannotFork = regexp.MustCompile(`(?i)can(not|'t) fork|fork: (retry|resource)`)
	shortage   = regexp.MustCompile(`(?i)temporarily unavailable|cannot allocate|out of memory|oom-killed|too many open files`)
)

// HTTPStatus returns the error status that curl, wget or Python has printed, or 0. The statuses of a busy server
// also count in other programs' wording.
func HTTPStatus(output string) int {
	m := httpStatus.FindStringSubmatch(output)
	if m == nil {
		return 0
	}
	status, _ := strconv.Atoi(m[1] + m[2]) // one of them has three digits
	return status
}

// TimedOut reports whether the command has reached a time limit of its own.
func TimedOut(output string) bool { return timedOut.MatchString(output) }

// CannotFork reports whether a shell could not start a process.
func CannotFork(output string) bool { return cannotFork.MatchString(output) }

// LacksResources reports whether the task or its node had no processes, memory or files left for the command.
func LacksResources(output string) bool { return CannotFork(output) || shortage.MatchString(output) }

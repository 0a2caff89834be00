// SPDX-License-Identifier: BSD-2-Clause

package reason

import (
	"regexp"
	"strings"
	"sync"
)

// Lookup is how a registry has failed to provide an image.
type Lookup int

// The failures.
const (
	OtherLookup Lookup = iota
	Unreachable
	NoSuchImage
	Denied // many registries also answer so for an image that does not exist
)

// Fault is a mistake in an image that shows only when it runs.
type Fault int

// The faults.
const (
	OtherFault Fault = iota
	NoCommand
	NoUser
	NoJSONList // the shell was given a list, such as ['a', 'b'], as its command
)

// wording is how other programs say something. Its first group, if any, is the name that this is about.
type wording[Kind comparable] struct {
	kind Kind
	*regexp.Regexp
}

func worded[Kind comparable](kind Kind, pattern string) wording[Kind] {
	return wording[Kind]{kind, regexp.MustCompile(pattern)}
}

// recognize returns the kind of the first wording that matches, or the zero value.
func recognize[Kind comparable](all []wording[Kind], message string) (kind Kind, name string) {
	for _, w := range all {
		if m := w.FindStringSubmatch(message); len(m) > 1 {
			return w.kind, m[1]
		} else if m != nil {
			return w.kind, ""
		}
	}
	return kind, ""
}

var lookups = sync.OnceValue(func() []wording[Lookup] {
	return []wording[Lookup]{
		worded(Denied, `pull access denied for |: unauthorized\b`),
		worded(NoSuchImage, `(?:manifest for|repository) \S+ not found`),
		worded(Unreachable, `(?:dial|proxyconnect) tcp.*: ([a-z/ ]*[a-z])`),
		worded(Unreachable, `(TLS handshake timeout|i/o timeout|timeout awaiting response headers)`),
	}
})

// OfLookup returns why a look-up or a pull has failed. For Unreachable, detail has the system's few words.
func OfLookup(message string) (kind Lookup, detail string) {
	kind, detail = recognize(lookups(), message)
	return kind, strings.TrimSpace(detail)
}

var faults = sync.OnceValue(func() []wording[Fault] {
	return []wording[Fault]{
		worded(NoCommand, `no command specified, and image `),
		worded(NoUser, `unable to find user (\S+): no matching entries`),
		worded(NoJSONList, `sh: (?:(?:line )?\d+: )?\[[\w./]\S*: (?:(?:command )?not found|No such file or directory)`),
	}
})

// FaultOf returns the mistake in an image that the error or the log of a task shows.
func FaultOf(message string) Fault {
	kind, _ := recognize(faults(), message)
	return kind
}

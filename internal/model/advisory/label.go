// SPDX-License-Identifier: BSD-2-Clause

// Package advisory judges a task by the health label of its image. The images of daemonless have no HEALTHCHECK, and
// their supervisor hides the crashes of their program. But the label's URL may need a login, or move after the setup.
// So it is no probe: it only feeds the status and judges updates, and never withdraws or replaces a task.
//
// Rules: docs/reference/health/defaults.md, "The image's health label".
package advisory

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strconv"
)

// Label is the label of an image that has a URL or, for databases, a command.
const Label = "io.daemonless.healthcheck-url"

// Warnings quote the label for a shell, so these match only what is literal in single quotes.
var (
	plainPath    = regexp.MustCompile(`^/[\w./~%?&=+:,-]{0,200}$`)
	plainCommand = regexp.MustCompile(`^[a-z][\w ./=-]{0,200}$`)
)

// Check is a value of Label: a command, or else a URL of the task itself.
type Check struct {
	Command string // words without quotes or variables

	Scheme string // http or https
	Port   uint16
	Path   string
}

// Parse returns the check that a value of Label names. ok is false if it names none, or a URL of another host.
func Parse(value string) (c Check, ok bool) {
	if value == "" {
		return Check{}, false
	}
	if plainCommand.MatchString(value) {
		return Check{Command: value}, true
	}
	u, err := url.Parse(value)
	if err != nil {
		return Check{}, false
	}
	usual, isHTTP := map[string]string{"http": "80", "https": "443"}[u.Scheme]
	inTask := slices.Contains([]string{"localhost", "127.0.0.1", "::1"}, u.Hostname())
	if !isHTTP || !inTask || !plainPath.MatchString(u.RequestURI()) {
		return Check{}, false
	}
	port, err := strconv.ParseUint(cmp.Or(u.Port(), usual), 10, 16)
	if err != nil || port == 0 {
		return Check{}, false
	}
	return Check{Scheme: u.Scheme, Port: uint16(port), Path: u.RequestURI()}, true
}

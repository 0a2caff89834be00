// SPDX-License-Identifier: BSD-2-Clause

package satl

import (
	"reflect"
	"strings"

	"satld/internal/model/remedy"
	"satld/internal/util/escape"
)

// StackWarnings is the response to POST /satl/v1/stacks/warnings, whose body is a Stack.
type StackWarnings struct {
	Warnings []string // about the services' specs, as a deploy would print them
	// WarningDetails has the same warnings as data, in the same order. Releases up to 0.7.0 leave it out.
	WarningDetails []Warning         `json:",omitempty"`
	Descriptions   map[string]string `json:",omitempty"` // as in StackDeployed
}

// Warning is what the user should know about a request that satld accepts.
type Warning struct {
	Kind    WarningKind
	Service string        `json:",omitempty"`
	Key     string        `json:",omitempty"` // of a Compose file, if the kind is ignored
	Advice  remedy.Advice // what is wrong, and what to do about it
}

// WarningKind says what a warning is about, and so when it appears.
type WarningKind string

// The kinds of warnings.
const (
	WarningLasting WarningKind = "lasting" // a fact that holds as long as the service has its spec; it appears when it is new
	WarningIgnored WarningKind = "ignored" // a setting that satld leaves out of the spec; it appears when it is new
	WarningRollout WarningKind = "rollout" // a lasting fact about updates; it also appears with each one that replaces tasks
	WarningChange  WarningKind = "change"  // what this request changes, or lets go on
	WarningLoss    WarningKind = "loss"    // requests or files that this request costs the service
)

// Equal reports whether two warnings say the same.
func (w Warning) Equal(other Warning) bool { return reflect.DeepEqual(w, other) }

// String returns the warning in one line, as Docker's API has it.
func (w Warning) String() string {
	line := w.Advice.String()
	if n := len(w.Advice); n > 0 && w.Advice[n-1].Edit != nil {
		line = strings.TrimSuffix(line, ".") // it ends with what to paste
	}
	if w.Kind == WarningLoss {
		line = "WARNING: " + line // Docker's clients print the line as it is
	}
	return escape.Line(line)
}

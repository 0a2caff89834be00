// SPDX-License-Identifier: BSD-2-Clause

// Package refusal gives an error the facts that say which part of a Compose file it is about. The daemon sends them
// beside its message, so the client finds the line and the next step without reading a sentence.
package refusal

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"satld/internal/model/remedy"
)

// Kind is a kind of mistake that has a next step of its own.
type Kind string

// The kinds.
const (
	MissingNetwork      Kind = "missing-network"       // the value is an external network that does not exist
	BadRestartCondition Kind = "bad-restart-condition" // the value is no condition of a restart policy
)

// Refusal says which part of a Compose file an error is about.
type Refusal struct {
	Kind Kind `json:",omitempty"`
	// Service is the name of a service in the file.
	Service string `json:",omitempty"`
	// Key is a path within that service, such as deploy.labels. Without a service it starts at the top, as networks.back does.
	Key string `json:",omitempty"`
	// Value is the label, item or value under that key which is refused.
	Value string `json:",omitempty"`
	// Advice is what the message ends with.
	Advice remedy.Advice `json:",omitempty"`
}

// Response is the body of an error of the API.
type Response struct {
	Message string `json:"message"`
	// Refusal is there if the error is about a part of a stack or a Compose project.
	Refusal *Refusal `json:",omitempty"`
}

// Error is an error with its refusal.
type Error struct {
	Refusal
	err error
}

func (e *Error) Error() string { return e.err.Error() }

// Unwrap returns the error that has the message.
func (e *Error) Unwrap() error { return e.err }

// Of returns the refusal of an error. It is empty if the error has none.
func Of(err error) Refusal {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Refusal
	}
	return Refusal{}
}

// Path returns the key from the top of the file, as in services.web.ports, or "".
func (r Refusal) Path() string {
	if r.Service == "" {
		return r.Key
	}
	return strings.TrimSuffix("services."+r.Service+"."+r.Key, ".")
}

// Mark adds the facts that an error lacks, and leaves its message alone. It returns nil for nil.
func (r Refusal) Mark(err error) error {
	if err == nil {
		return nil
	}
	known := Of(err)
	r.Kind, r.Value = cmp.Or(known.Kind, r.Kind), cmp.Or(known.Value, r.Value)
	r.Service, r.Key = cmp.Or(known.Service, r.Service), cmp.Or(known.Key, r.Key)
	if known.Advice != nil {
		r.Advice = known.Advice
	}
	return &Error{r, err}
}

// Errorf returns an error whose message begins with the path and a colon.
func (r Refusal) Errorf(format string, args ...any) error {
	return r.Mark(fmt.Errorf("%s: %w", r.Path(), fmt.Errorf(format, args...)))
}

// Advise ends the message of an error with some advice, if there is any.
func Advise(err error, advice remedy.Advice) error {
	if advice == nil {
		return err
	}
	r := Refusal{Advice: advice}
	return r.Mark(fmt.Errorf("%w. %s", err, r.InlineAdvice()))
}

// InlineAdvice returns the advice as the message has it: in one line, and without a period.
func (r Refusal) InlineAdvice() string { return strings.TrimSuffix(r.Advice.String(), ".") }

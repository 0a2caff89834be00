// SPDX-License-Identifier: BSD-2-Clause

// Package events keeps the import path of internal/model/events from release 9a80fcb.
//
// Deprecated: it gets no new names.
package events

import (
	"github.com/docker/docker/api/types/events"

	internal "satld/internal/model/events"
)

// Log is internal.Log.
type Log = internal.Log

// Ring is internal.MaxPast.
const Ring = internal.MaxPast

// Container is internal.Container.
func Container(action events.Action, id string, attributes map[string]string) events.Message {
	return internal.Container(action, id, attributes)
}

// ExitCode is internal.ExitCode.
func ExitCode(code int) string { return internal.ExitCode(code) }

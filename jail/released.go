// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"io"
)

// This file keeps names of release 9a80fcb.

// ErrUnmade is the former name of ErrCreateInterrupted.
//
// Deprecated: use ErrCreateInterrupted.
var ErrUnmade = ErrCreateInterrupted

// Lingers is the former name of JailRemains.
//
// Deprecated: use JailRemains.
func (m *Manager) Lingers(ctx context.Context, id string) (bool, error) {
	return m.JailRemains(ctx, id)
}

// AttachFromStart is Attach with FromStart.
//
// Deprecated: use Attach.
func (m *Manager) AttachFromStart(ctx context.Context, id string, stdin io.Reader, stdout, stderr io.Writer) error {
	return m.Attach(ctx, id, FromStart, stdin, stdout, stderr)
}

// OOMKills returns the counts of MemoryKills.
func (m *Manager) OOMKills(ids []string) map[string]int {
	counts := make(map[string]int)
	for id, kills := range m.MemoryKills(ids) {
		counts[id] = kills.Count
	}
	return counts
}

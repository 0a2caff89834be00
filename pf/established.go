// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"context"
	"fmt"

	"satld/traffic/redirect"
)

// Established counts the open TCP connections for which counts is true.
func (r *Redirector) Established(ctx context.Context, counts func(redirect.Connection) bool) (int, error) {
	states, err := r.listStates(ctx)
	if err != nil {
		return 0, fmt.Errorf("list pf states: %w", err)
	}
	return established(states, counts), nil
}

func established(states []pfState, counts func(redirect.Connection) bool) (n int) {
	for _, s := range states {
		if s.in && s.Proto == "tcp" && !s.HalfOpen && !s.Closed && counts(s.Connection) {
			n++
		}
	}
	return n
}

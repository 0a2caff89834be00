// SPDX-License-Identifier: BSD-2-Clause

package listening

import (
	"slices"
	"time"
)

// firstPassive is where the ports begin that systems give to temporary listeners, such as those of passive FTP.
const firstPassive = 10000

// Watch judges a task by its listening sockets, if its probe opens no connection.
type Watch struct {
	Published []uint16 // the targets of its published TCP ports

	// Expected has the ports that it must keep open: the published ones that it has listened on, or without
	// those all others that do not look temporary.
	Expected []uint16
	closed   time.Time // since when one is missing
}

// Missing returns an expected port that is not among those that the task listens on, or 0. passed is
// when its last probe began, if that has passed. It then needs no unpublished port that was closed before, except its last.
func (p *Watch) Missing(listening []uint16, passed, now time.Time) uint16 {
	for _, port := range listening {
		lasting := port < firstPassive || len(listening) == 1 && len(p.Expected) == 0
		if wanted := slices.Contains(p.Published, port) || len(p.Published) == 0 && lasting; wanted && !slices.Contains(p.Expected, port) {
			p.Expected = append(slices.Clip(p.Expected), port)
		}
	}
	gone := func(port uint16) bool { return !slices.Contains(listening, port) }
	if len(p.Published) == 0 && !p.closed.IsZero() && passed.After(p.closed) {
		if rest := slices.DeleteFunc(slices.Clone(p.Expected), gone); len(rest) > 0 {
			p.Expected = rest
		}
	}
	i := slices.IndexFunc(p.Expected, gone)
	if i < 0 {
		p.closed = time.Time{}
		return 0
	}
	if p.closed.IsZero() {
		p.closed = now
	}
	return p.Expected[i]
}

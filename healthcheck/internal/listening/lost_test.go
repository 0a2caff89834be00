// SPDX-License-Identifier: BSD-2-Clause

package listening

import (
	"testing"
	"time"
)

func TestWatch(t *testing.T) {
	start := time.Unix(1000, 0)
	for _, c := range []struct {
		name                     string
		published, before, after []uint16
		want, wantAfterPass      uint16
	}{
		{"published", []uint16{80}, []uint16{80, 90}, []uint16{90}, 80, 80},
		{"beside a published one", []uint16{80}, []uint16{80, 90}, []uint16{80}, 0, 0},
		{"published, but never used", []uint16{80, 443}, []uint16{80}, []uint16{80}, 0, 0},
		{"none published", nil, []uint16{80, 90}, []uint16{90}, 80, 0},
		{"temporary", nil, []uint16{80, 40000}, []uint16{80}, 0, 0},
		{"the only one, with a high number", nil, []uint16{50051}, nil, 50051, 50051},
	} {
		p, earlier, later := Watch{Published: c.published}, start.Add(-time.Second), start.Add(time.Second)
		p.Missing(c.before, earlier, start)
		p.Missing(c.after, earlier, start)
		if got, afterPass := p.Missing(c.after, earlier, later), p.Missing(c.after, later, later); got != c.want || afterPass != c.wantAfterPass {
			t.Errorf("%s: %d is missing, and after a pass %d", c.name, got, afterPass)
		}
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"regexp"
	"strings"
	"testing"

	"satld/api/satl"
)

func TestEveryProblemIsComplete(t *testing.T) {
	unfilled := regexp.MustCompile(`\{[a-z ]+\}`)
	for seed := range uint64(3000) {
		d := Of(randomWorld(seed).Input)
		if d.State.Broken() && d.Problem == nil {
			t.Errorf("seed %d: it is %s without a problem", seed, d.State)
		}
		for _, p := range []*satl.Problem{d.Problem, d.Also, d.LastFailure} {
			if p == nil {
				continue
			}
			if p.Kind == "" || p.Reason == "" || p.Cause == "" || unfilled.MatchString(p.Cause+p.Advice) {
				t.Errorf("seed %d: incomplete: %+v", seed, p)
			}
			// Those who may not read the log see the advice and the facts.
			if strings.Contains(p.Advice+p.Facts.Path+p.Facts.Service, "HUNTER") {
				t.Errorf("seed %d: it quotes the log: %+v", seed, p)
			}
		}
	}
}

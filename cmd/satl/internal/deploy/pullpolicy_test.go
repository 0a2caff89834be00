// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"testing"
	"time"
)

func TestPullPolicy(t *testing.T) {
	now, daily := time.Now(), PullPolicy{MaxAge: 24 * time.Hour}
	fresh, old := now.Add(-time.Hour), now.Add(-25*time.Hour)
	for name, c := range map[string]struct {
		policy   PullPolicy
		node     *nodeImage
		deployed *deployedImage
		skips    bool
	}{
		"default":                 {node: &nodeImage{tagged: now}},
		"never":                   {policy: PullPolicy{Never: true}, skips: true},
		"missing":                 {policy: PullMissing},
		"present, without a date": {policy: PullMissing, node: &nodeImage{}, skips: true},
		"only deployed":           {policy: PullMissing, deployed: &deployedImage{since: old}, skips: true},
		"pulled today":            {policy: daily, node: &nodeImage{tagged: fresh}, skips: true},
		"deployed today":          {policy: daily, node: &nodeImage{tagged: old}, deployed: &deployedImage{since: fresh}, skips: true},
		"from yesterday":          {policy: daily, node: &nodeImage{tagged: old}, deployed: &deployedImage{since: old}},
	} {
		if got := c.policy.skipsRegistry(c.node, c.deployed, now); got != c.skips {
			t.Errorf("%s: skips the registry: %v", name, got)
		}
	}
	pulled := candidates{name: "app:1", node: &nodeImage{pin: pin{ref: "app:1@sha256:1"}}, hasPolicy: true}
	if got, _, err := pulled.choose(); err != nil || got.ref != pulled.node.ref {
		t.Errorf("nodes would resolve %s: %v", got.ref, err)
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"context"
	"testing"

	"satld/test/nettest"
	"satld/traffic/redirect"
)

func BenchmarkApply100(b *testing.B) {
	l := newLab(b)
	r := manyRules(100)
	r.Subnets = []redirect.Subnet{l.subnet, l.foreign}
	for b.Loop() {
		nettest.Must(b, l.r.Apply(b.Context(), r))
	}
}

func BenchmarkAudit100(b *testing.B) {
	l := newLab(b)
	nettest.Must(b, l.r.Apply(b.Context(), manyRules(100)))
	for b.Loop() {
		l.r.audited = 0 // else only the first Audit lists the table
		if same, err := l.r.Audit(b.Context()); !same || err != nil {
			b.Fatal(same, err)
		}
	}
}

// BenchmarkApply100Watched shows what the kernel's messages to Watch add to a write.
func BenchmarkApply100Watched(b *testing.B) {
	l := newLab(b)
	families := l.r.families
	l.watch(b)
	writer := &Redirector{table: l.r.table, log: l.r.log, run: l.r.run, families: families}
	b.Cleanup(func() { nettest.Must(b, writer.Clear(context.Background())) })
	r := manyRules(100)
	r.Subnets = []redirect.Subnet{l.subnet, l.foreign}
	for b.Loop() {
		nettest.Must(b, writer.Apply(b.Context(), r))
	}
}

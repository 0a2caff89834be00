// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"context"
	"testing"
	"time"

	"satld/internal/util/loop"
	"satld/test/nettest"
	"satld/test/testutil"
)

// watch runs Watch until the test ends, and returns a channel that it nudges. Watch has subscribed by then, because
// it reports that the table does not exist yet.
func (l *lab) watch(t testing.TB) (lost chan struct{}) {
	lost = make(chan struct{}, 1)
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	l.r.families = l.r.families[:1] // so that each loss is reported once
	go func() { done <- l.r.Watch(ctx, func() { loop.Nudge(lost) }) }()
	t.Cleanup(func() { stop(); nettest.Must(t, <-done) })
	if !loop.Wait(ctx, lost, testutil.Scaled(10*time.Second)) {
		t.Fatal("a missing table is not reported")
	}
	return lost
}

func TestWatchReportsAFlush(t *testing.T) {
	l := newLab(t)
	lost := l.watch(t)
	for range 3 {
		l.apply(t, l.pool("tcp", l.addrA))
		nft(t, "table ip foreign {\n}\ndelete table ip foreign\n")
	}
	if len(lost) > 0 {
		t.Error("writes that leave the table in place are reported")
	}
	// The first restores a saved copy in the same transaction, as /etc/nftables.conf may.
	for _, script := range []string{"flush ruleset\n" + stripHandles(ruleset(t, l.r.table)) + "\n", "flush ruleset\n"} {
		nft(t, script)
		if !loop.Wait(t.Context(), lost, testutil.Scaled(10*time.Second)) {
			t.Fatalf("not reported: %s", script)
		}
	}
}

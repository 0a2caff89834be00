// SPDX-License-Identifier: BSD-2-Clause

package replicated

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"satld/test/testutil"
)

const (
	members  = 3
	majority = 2
)

// A database stores numbers on the members in the slots 1 to 3.
type database interface {
	fmt.Stringer
	write(ctx context.Context, n int) error
	read(ctx context.Context, slot int) ([]string, error)
	ping(ctx context.Context, slot int) error
	// canFailOver returns why no member could take over from the primary.
	canFailOver(ctx context.Context) error
}

// A load writes 1, 2, 3 ... to a database, and remembers which of them were acknowledged.
type load struct {
	t       *testing.T
	db      database
	mayLose bool // the database acknowledges a write before it replicates it

	mu           sync.Mutex
	acknowledged []string
	lastErr      error
	lastWrite    time.Time
	longestPause time.Duration // since the last check
}

// repeat calls do a few times each second, until the test ends or stop is called.
func repeat(t *testing.T, do func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var loop sync.WaitGroup
	loop.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
			do(ctx)
		}
	})
	stop = func() {
		cancel()
		loop.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// await waits until check succeeds. Unlike harness.Eventually, it reports the last error.
func await(t *testing.T, what string, check func(context.Context) error) {
	t.Helper()
	for start := time.Now(); ; time.Sleep(500 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(t.Context(), attemptLimit())
		err := check(ctx)
		cancel()
		if err == nil {
			return
		}
		if testutil.Expired(start, 2*time.Minute) {
			t.Fatalf("condition not met: %s: %v", what, err)
		}
	}
}

// attemptLimit leaves a client of PostgreSQL the time to skip a member that does not answer.
func attemptLimit() time.Duration { return testutil.Scaled(8 * time.Second) }

func (l *load) start() {
	l.lastWrite = time.Now()
	n := 0
	repeat(l.t, func(ctx context.Context) {
		n++
		l.write(ctx, n)
	})
}

func (l *load) write(ctx context.Context, n int) {
	ctx, cancel := context.WithTimeout(ctx, attemptLimit())
	defer cancel()
	err := l.db.write(ctx, n)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.lastErr = err
		return
	}
	l.acknowledged = append(l.acknowledged, strconv.Itoa(n))
	l.longestPause = max(l.longestPause, time.Since(l.lastWrite))
	l.lastWrite = time.Now()
}

// progress returns the acknowledged numbers, and the error of the last write that failed.
func (l *load) progress() ([]string, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.acknowledged), l.lastErr
}

// awaitWrites waits until the database acknowledges new writes.
func (l *load) awaitWrites() {
	l.t.Helper()
	before, _ := l.progress()
	await(l.t, l.db.String()+" accepts writes", func(context.Context) error {
		if now, lastErr := l.progress(); len(now) < len(before)+members {
			return fmt.Errorf("%d new ones, and the last error is: %w", len(now)-len(before), lastErr)
		}
		return nil
	})
}

// check waits until every member has the acknowledged writes, and the database could lose its primary.
func (l *load) check() {
	l.t.Helper()
	l.awaitWrites()
	for slot := 1; slot <= members; slot++ {
		await(l.t, fmt.Sprintf("member %d of %s has the acknowledged writes", slot, l.db), func(ctx context.Context) error {
			return l.compare(ctx, slot)
		})
	}
	await(l.t, l.db.String()+" can fail over", l.db.canFailOver)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.t.Logf("  %s: %d writes so far, longest pause %.1f s", l.db, len(l.acknowledged), l.longestPause.Seconds())
	l.longestPause = 0
}

// compare returns an error if a member lacks a write that it must have.
func (l *load) compare(ctx context.Context, slot int) error {
	want, _ := l.progress()
	if l.mayLose {
		want = []string{want[0], want[len(want)-1]} // it has not begun empty, and it follows the primary
	}
	stored, err := l.db.read(ctx, slot)
	if err != nil {
		return err
	}
	slices.Sort(stored)
	missing := slices.DeleteFunc(want, func(n string) bool {
		_, found := slices.BinarySearch(stored, n)
		return found
	})
	if len(missing) > 0 {
		return fmt.Errorf("it lacks %d, the first is %s", len(missing), missing[0])
	}
	return nil
}

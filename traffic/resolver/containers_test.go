// SPDX-License-Identifier: BSD-2-Clause

package resolver

import (
	"errors"
	"io/fs"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"satld/internal/host/jailhelper"
)

func TestOnlyTimeLimitsAreRetried(t *testing.T) {
	for _, results := range [][]error{{jailhelper.ErrTimeLimit, nil}, {fs.ErrPermission}, {jailhelper.ErrTimeLimit, jailhelper.ErrTimeLimit, jailhelper.ErrTimeLimit}} {
		calls := 0
		_, err := retryLate(func() (sockets, error) { calls++; return nil, results[calls-1] })
		if calls != len(results) || !errors.Is(err, results[calls-1]) {
			t.Errorf("%v: %d calls, %v", results, calls, err)
		}
	}
}

func TestNewRunWaitsForThePortOfTheLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for held, want := range map[time.Duration]error{time.Second: nil, time.Hour: syscall.EADDRINUSE} {
			begun := time.Now()
			_, err := retryInUse(t.Context(), func() (sockets, error) {
				if time.Since(begun) < held {
					return nil, syscall.EADDRINUSE
				}
				return nil, nil
			})
			if !errors.Is(err, want) {
				t.Errorf("held for %v: %v, want %v", held, err, want)
			}
		}
	})
}

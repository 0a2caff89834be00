// SPDX-License-Identifier: BSD-2-Clause

package resolver

import (
	"errors"
	"io/fs"
	"testing"
)

func TestOnlyTimeLimitsAreRetried(t *testing.T) {
	for _, results := range [][]error{{errTimeLimit, nil}, {fs.ErrPermission}, {errTimeLimit, errTimeLimit, errTimeLimit}} {
		calls := 0
		_, err := retryLate(func() (sockets, error) { calls++; return nil, results[calls-1] })
		if calls != len(results) || !errors.Is(err, results[calls-1]) {
			t.Errorf("%v: %d calls, %v", results, calls, err)
		}
	}
}

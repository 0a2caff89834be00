// SPDX-License-Identifier: BSD-2-Clause

package fault

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestStreak(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := errors.New("first"), errors.New("second")
		var s Streak
		for i, step := range []struct{ result, want error }{
			{first, nil}, {nil, nil}, {first, nil}, {second, second}, {nil, nil},
		} {
			s.Note(step.result)
			time.Sleep(20 * time.Second)
			if got := s.Lasting(); !errors.Is(got, step.want) {
				t.Errorf("step %d: %v, want %v", i, got, step.want)
			}
		}
	})
}

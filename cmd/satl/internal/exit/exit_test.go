// SPDX-License-Identifier: BSD-2-Clause

package exit

import (
	"errors"
	"fmt"
	"testing"

	"github.com/docker/cli/cli"
)

func TestExitCode(t *testing.T) {
	for _, c := range []struct {
		err  error
		want int
	}{
		{nil, 0},
		{errors.New("x"), 1},
		{cli.StatusError{StatusCode: 126}, 126},
		{fmt.Errorf("wrapped: %w", cli.StatusError{StatusCode: 3}), 3},
		{SignalError{2}, 130},
		{fmt.Errorf("wait: %w", SignalError{15}), 143},
	} {
		if got := Code(c.err); got != c.want {
			t.Errorf("%v: %d, want %d", c.err, got, c.want)
		}
		if text := ErrorText(c.err); c.want > 128 && text != "" {
			t.Errorf("%v: the user is told %q of a signal of its own", c.err, text)
		}
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"os"
	"testing"
	"time"

	"satld/internal/host/activity"
)

func TestProbesAreNoActivity(t *testing.T) {
	const first, shim = 1 << 30, 1
	work := activity.Sample{Used: time.Second, Bytes: 1, Waited: time.Second}
	for _, parent := range []int{shim, os.Getpid()} {
		got := processes{
			first:     {work, parent},
			first + 1: {work, first},
			first + 2: {work, shim},        // of an exec
			first + 3: {work, os.Getpid()}, // satl-init
			first + 4: {work, first + 3},
		}.sum(first)
		if want := (activity.Sample{At: got.At, Used: 3 * time.Second, Bytes: 3, Waited: 5 * time.Second}); got != want {
			t.Errorf("%+v, want %+v", got, want)
		}
	}
}

func TestReadProcess(t *testing.T) {
	if p, err := readProcess(os.Getpid()); err != nil || p.parent != os.Getppid() {
		t.Errorf("%+v, %v", p, err)
	}
	if _, err := readProcess(1 << 30); !hasEnded(err) {
		t.Errorf("a process that is gone: %v", err)
	}
}

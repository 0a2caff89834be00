// SPDX-License-Identifier: BSD-2-Clause

package executor

import "testing"

func TestOnlyServerPort(t *testing.T) {
	for _, c := range []struct {
		listening []uint16
		want      uint16
	}{
		{nil, 0}, {[]uint16{80, 80}, 80}, {[]uint16{41234, 8080}, 8080}, {[]uint16{50051}, 50051}, {[]uint16{8080, 9090}, 0}, {[]uint16{41234, 50051}, 0},
	} {
		if got := onlyServerPort(c.listening); got != c.want {
			t.Errorf("%v: got %d, want %d", c.listening, got, c.want)
		}
	}
}

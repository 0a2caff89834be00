// SPDX-License-Identifier: BSD-2-Clause

package mountowner

import (
	"io/fs"
	"testing"
)

func TestMayWrite(t *testing.T) {
	owner := UserAndGroup{UID: 10, GID: 20}
	for _, c := range []struct {
		user UserAndGroup
		mode fs.FileMode
		want bool
	}{
		{UserAndGroup{}, 0, true},
		{owner, 0o700, true},
		{owner, 0o577, false},
		{UserAndGroup{UID: 11, GID: 20}, 0o770, true},
		{UserAndGroup{UID: 11, GID: 20}, 0o757, false},
		{UserAndGroup{UID: 11}, 0o775, false},
		{UserAndGroup{UID: 11}, 0o776, false},
		{UserAndGroup{UID: 11}, fs.ModeDir | fs.ModeSticky | 0o777, true},
	} {
		if got := c.user.MayWrite(owner, c.mode); got != c.want {
			t.Errorf("%v in %v: got %t", c.user, c.mode, got)
		}
	}
}

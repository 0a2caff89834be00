// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"testing"

	"golang.org/x/sys/unix"
)

// A new ctime alone is no write: UFS sets it some time after a removal.
func TestUnwritten(t *testing.T) {
	st := unix.Stat_t{Ino: 7, Ctim: unix.Timespec{Sec: 10}, Mtim: unix.Timespec{Sec: 10}}
	m := &manifest{files: map[string]fileState{"f": stateOf(&st)}}
	st.Ctim.Sec++
	if m.matches("f", &st) || !m.unwritten("f", &st) {
		t.Error("a new ctime must count as a change, but not as a write")
	}
	st.Mtim.Sec++
	if m.unwritten("f", &st) {
		t.Error("a new mtime must count as a write")
	}
}

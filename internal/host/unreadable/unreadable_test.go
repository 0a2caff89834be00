// SPDX-License-Identifier: BSD-2-Clause

package unreadable

import (
	"fmt"
	"io"
	"io/fs"
	"syscall"
	"testing"
)

func TestIs(t *testing.T) {
	for errno, want := range map[syscall.Errno]bool{syscall.EIO: true, syscall.EACCES: true, syscall.EISDIR: true, syscall.ENOENT: false, syscall.EMFILE: false} {
		if err := fmt.Errorf("load: %w", &fs.PathError{Op: "read", Path: "record", Err: errno}); Is(err) != want {
			t.Errorf("Is(%v) is not %t", err, want)
		}
	}
	if Is(nil) || Is(io.ErrUnexpectedEOF) {
		t.Error("true without an error of the system")
	}
}

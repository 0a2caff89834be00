// SPDX-License-Identifier: BSD-2-Clause

// Package hostfacts describes this machine for /info, /version and the metrics.
package hostfacts

import (
	"bufio"
	"io"
	"os"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"

	"satld/internal/host/platform"
)

// Facts do not change while the daemon runs.
type Facts struct {
	Kernel, OS, OSVersion       string
	Memory                      int64 // bytes; 0: unknown
	Limits                      bool  // memory, CPU and processes of containers can be limited
	CgroupDriver, CgroupVersion string
}

// Read returns the facts of this machine.
func Read() Facts {
	h := Facts{OS: runtime.GOOS, Memory: platform.TotalMemory()}
	var u unix.Utsname
	if unix.Uname(&u) == nil {
		h.Kernel = unix.ByteSliceToString(u.Release[:])
	}
	if f, err := os.Open("/etc/os-release"); err == nil {
		h.OS, h.OSVersion = osRelease(f, h.OS)
		_ = f.Close()
	}
	h.readLimits()
	return h
}

// osRelease reads name and version from an os-release(5) file.
func osRelease(r io.Reader, fallback string) (name, version string) {
	name = fallback
	for lines := bufio.NewScanner(r); lines.Scan(); {
		key, value, _ := strings.Cut(strings.TrimSpace(lines.Text()), "=")
		value = strings.Trim(value, `"'`)
		switch {
		case key == "PRETTY_NAME" && value != "":
			name = value
		case key == "VERSION_ID":
			version = value
		}
	}
	return name, version
}

// OpenFiles returns the number of the daemon's open files.
func OpenFiles() int {
	entries, err := os.ReadDir(fdDir)
	if err != nil {
		return 0
	}
	return len(entries)
}

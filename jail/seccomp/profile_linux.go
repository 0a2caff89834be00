// SPDX-License-Identifier: BSD-2-Clause

package seccomp

import (
	"fmt"
	"runtime"
	"slices"
	"sync"

	"github.com/moby/profiles/seccomp"
	specs "github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"
)

// Config returns a container's filter for its bundle. value is one that Check accepts, or
// "" for Builtin. What a profile allows depends on the kernel and on the capabilities in
// the bundle.
func Config(value string, bundle *specs.Spec) (*specs.LinuxSeccomp, error) {
	switch value {
	case Unconfined:
		return nil, nil
	case "", Builtin:
		c, err := seccomp.GetDefaultProfile(bundle)
		if err == nil && lacksX32() {
			// runc compiles the rules for each architecture at each start, and this one is 40 % of that work.
			c.Architectures = slices.DeleteFunc(c.Architectures, func(a specs.Arch) bool { return a == specs.ArchX32 })
		}
		return c, err
	}
	return seccomp.LoadProfile(value, bundle)
}

// lacksX32 reports whether the kernel is known to run no programs for x32. A process that has a
// filter cannot find out, because the filter may kill it for trying.
var lacksX32 = sync.OnceValue(func() bool {
	if mode, err := unix.PrctlRetInt(unix.PR_GET_SECCOMP, 0, 0, 0, 0); runtime.GOARCH != "amd64" || err != nil || mode != 0 {
		return false
	}
	_, _, errno := unix.RawSyscall(x32|unix.SYS_GETPID, 0, 0, 0)
	return errno == unix.ENOSYS
})

// Missing returns why this machine cannot filter system calls, or "" if it can.
func Missing() string {
	// This always fails, as it passes no program. EINVAL means that the kernel has no
	// filters (seccomp(2)).
	if err := unix.Prctl(unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, 0, 0, 0); err == unix.EINVAL {
		return "the kernel has no seccomp filters (CONFIG_SECCOMP_FILTER)"
	}
	if len(native[runtime.GOARCH]) == 0 {
		return fmt.Sprintf("filters for %s are not supported", runtime.GOARCH)
	}
	return ""
}

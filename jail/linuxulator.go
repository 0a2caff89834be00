// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"strings"

	"satld/internal/command"
)

// runsLinux returns an error unless the Linuxulator can run Linux programs: its module
// is loaded (linux(4), called linux64elf on amd64) and it emulates a kernel version.
func (t tool) runsLinux(ctx context.Context) error {
	if _, err := t(ctx, "kldstat", "-q", "-m", "linux64elf"); command.Refused(err) {
		return unsupported("cannot run an image for Linux: the Linuxulator is not loaded: " +
			"run sysrc linux_enable=YES and service linux start, or use an image for FreeBSD")
	} else if err != nil {
		return err
	}
	out, err := t(ctx, "sysctl", "-n", "compat.linux.osrelease")
	if err != nil {
		return unsupported("cannot run an image for Linux: the Linuxulator does not work: %v", err)
	}
	if strings.TrimSpace(string(out)) == "" {
		return unsupported("cannot run an image for Linux: the Linuxulator does not work: compat.linux.osrelease is empty")
	}
	return nil
}

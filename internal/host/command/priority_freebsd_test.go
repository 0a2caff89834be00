// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package command

import (
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestHostPriorityOfTools(t *testing.T) {
	if err := unix.Setpriority(unix.PRIO_PROCESS, 0, -20); err != nil {
		t.Fatal(err)
	}
	defer unix.Setpriority(unix.PRIO_PROCESS, 0, 0) //nolint:errcheck // lowering it cannot fail

	const takesTurns = `for nice in 10 -20 10; do until [ $(ps -o nice= -p $$) = $nice ]; do :; done; done`
	if _, err := Run(t.Context(), Command{Argv: []string{"sh", "-c", takesTurns}, Timeout: 2 * time.Minute}); err != nil {
		t.Error(err)
	}
	out, err := Run(t.Context(), Command{Argv: []string{"sh", "-c", "ps -o nice= -p $$"}, Timeout: time.Minute, Urgent: true})
	if err != nil || strings.TrimSpace(out) != "-20" {
		t.Errorf("an urgent tool has nice %q, %v", out, err)
	}
}

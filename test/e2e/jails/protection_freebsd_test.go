// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"satld/internal/host/oom"
	"satld/test/jailtest"
)

// hostPrograms gives a container the host's shell and tools.
const hostPrograms = "--mount type=bind,src=/bin,dst=/bin,ro --mount type=bind,src=/lib,dst=/lib,ro --mount type=bind,src=/libexec,dst=/libexec,ro"

// TestOnlySatldIsProtected compares the protection from the OOM killer and the priority of satld's processes with those in a jail.
func TestOnlySatldIsProtected(t *testing.T) {
	d := newDaemon(t, asChild)
	jailtest.Must(t, os.WriteFile(filepath.Join(d.dir, "probe"), []byte("#!/bin/sh\nexec /bin/sleep 7002\n"), 0o755))
	d.succeed("run -d --name app " + hostPrograms + " -v " + d.dir + "/probe:/probe --health-cmd /probe --health-interval 1s --health-timeout 1h app:1 /bin/sleep 7001")
	d.succeed("exec -d app /bin/sleep 7003")

	type standing struct {
		protected bool
		nice      string
	}
	const protectedFlag = 0x100000 // P_PROTECTED in ps(1)
	for command, want := range map[string]standing{
		"--socket " + d.socket():    {true, "-20"},
		"shim --state-dir " + d.dir: {true, "-20"},
		"sleep 7001":                {false, "10"},
		"sleep 7002":                {false, "10"},
		"sleep 7003":                {false, "10"},
	} {
		var fields []string
		d.await("the process "+command, func() bool {
			for line := range strings.Lines(run(t, "ps", "-axww", "-o", "flags,nice,command")) {
				if strings.Contains(line, command) {
					fields = strings.Fields(line)
				}
			}
			return fields != nil && fields[1] != "20" // a busy satld has stepped down
		})
		flags, err := strconv.ParseUint(fields[0], 16, 64)
		jailtest.Must(t, err)
		if got := (standing{flags&protectedFlag != 0, fields[1]}); got != want {
			t.Errorf("%s: %+v, want %+v", command, got, want)
		}
	}
}

// hogScript grows in user space. One huge read from /dev/zero would go on after the kill, and hang the host.
const hogScript = `#!/bin/sh
x=$(printf %4000000s) i=0
while :; do eval "v$((i += 1))=\$x"; done
`

// TestNodeShortOfMemory takes all memory of the host.
func TestNodeShortOfMemory(t *testing.T) {
	if os.Getenv("SATL_TEST_EXHAUST_MEMORY") == "" {
		t.Skip("SKIPPED: set SATL_TEST_EXHAUST_MEMORY=1 on a disposable host with little memory and swap space")
	}
	d := newDaemon(t, asChild)
	jailtest.Must(t, oom.Protect()) // the kernel goes on killing until the memory is free
	hog := filepath.Join(d.dir, "hog")
	jailtest.Must(t, os.WriteFile(hog, []byte(hogScript), 0o755))
	d.succeed("service create -d --name hog --no-resolve-image --restart-delay 1h " + hostPrograms + " --mount type=bind,dst=/hog,src=" + hog + " app:1 /hog")
	d.await("the status to name the shortage", func() bool {
		status, _ := d.satl("status")
		return strings.Contains(status, "killed because its node was short of memory") && strings.Contains(status, "was short of memory, and the kernel")
	})
}

// SPDX-License-Identifier: BSD-2-Clause

//go:build linux || freebsdhost

package fakefreebsd

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"satld/test/testutil"
)

// TestConformance runs the sessions in testdata: on Linux with the fake, and on FreeBSD with the real
// tools. In a session, "$ " begins a command. The following lines are a regular expression for its
// output, and "exit N" if it fails. DIR stands for a temporary directory, and POOL for a ZFS pool.
func TestConformance(t *testing.T) {
	sessions, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(sessions) == 0 {
		t.Fatalf("no sessions: %v", err)
	}
	for _, file := range sessions {
		t.Run(filepath.Base(file), func(t *testing.T) {
			if !testutil.Privileged() {
				t.Skip("SKIPPED: the tools need root")
			}
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			dir, err := filepath.EvalSymlinks(t.TempDir())
			if err != nil {
				t.Fatal(err)
			}
			pool := useHost(t, strings.Contains(string(text), "POOL"))
			session := strings.NewReplacer("DIR", dir, "POOL", pool).Replace(string(text))
			for _, step := range strings.Split("\n"+session, "\n$ ")[1:] {
				line, want, _ := strings.Cut(step, "\n")
				if got := runLine(t, line); !regexp.MustCompile(`^(?:` + strings.TrimSpace(want) + `)$`).MatchString(got) {
					t.Errorf("$ %s\n%s\nwant:\n%s", line, got, want)
				}
			}
		})
	}
}

// runLine returns the output of a command line, followed by its exit status unless that is 0.
func runLine(t *testing.T, line string) string {
	t.Helper()
	cmd := exec.Command("/bin/sh", "-c", line)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	out, err := cmd.CombinedOutput()
	if exit := new(exec.ExitError); errors.As(err, &exit) {
		out = append(out, "exit "+strconv.Itoa(exit.ExitCode())...)
	} else if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(out))
}

// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTiersOnFreeBSD(t *testing.T) {
	t.Chdir("../..")
	var list strings.Builder
	if err := listFreeBSDTests(&list); err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]bool{
		"short test/e2e/health TestProbes\n":  true,
		"short test/e2e/jails TestMission\n":  true,
		"long test/e2e/volumes TestVolumes\n": true,
		"short network ":                      true,
		"TestBehindNginx":                     false,
		"test/e2e/freebsd":                    false,
	} {
		if strings.Contains(list.String(), line) != want {
			t.Errorf("%q is listed: %v, want %v", line, !want, want)
		}
	}
}

func TestLinuxOnlyFilesSayWhy(t *testing.T) {
	for _, suite := range sharedSuites {
		files, err := filepath.Glob("../../" + suite + "/*_linux_test.go")
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			source, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if bytes.Contains(source, []byte("\nfunc Test")) && !bytes.Contains(source, []byte("\n// Only on Linux: ")) {
				t.Errorf(`%s needs a comment that begins with "Only on Linux: "`, file)
			}
		}
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// sysrc(8) sets only names of shell variables, so it cannot write the loader's tunables.
func TestSysrcNames(t *testing.T) {
	calls, variable := regexp.MustCompile(`(?m)^\s*sysrc [^#;\n]*`), regexp.MustCompile(`^\w+\+?$`)
	for _, file := range []string{"../../packaging/freebsd/guest-setup", "../../packaging/freebsd/pkg-message", "../../docs/reference/freebsd.md"} {
		found := calls.FindAllString(read(t, file), -1)
		if len(found) == 0 {
			t.Errorf("%s does not call sysrc", file)
		}
		for _, word := range strings.Fields(strings.Join(found, " ")) {
			if name, _, sets := strings.Cut(word, "="); sets && !variable.MatchString(name) {
				t.Errorf("%s: sysrc refuses the name %s", file, name)
			}
		}
	}
}

// guest-setup needs packages, which are built for supported releases only.
func TestWorkflowReleases(t *testing.T) {
	matrix := regexp.MustCompile(`release: \[.*\]`).FindString(read(t, "../../.github/workflows/ci.yml"))
	for major, oldest := range map[string]int{"14": 4, "15": 1} {
		release := regexp.MustCompile(`"` + major + `\.(\d+)"`).FindStringSubmatch(matrix)
		if release == nil {
			t.Fatalf("%q has no release of FreeBSD %s", matrix, major)
		}
		if minor, err := strconv.Atoi(release[1]); err != nil || minor < oldest {
			t.Errorf("release %s is older than %s.%d", release[0], major, oldest)
		}
	}
}

func TestABI(t *testing.T) {
	for arch, want := range map[string]string{"amd64": "FreeBSD:*:amd64", "arm64": "FreeBSD:*:aarch64", "aarch64": "FreeBSD:*:aarch64"} {
		if m, err := (pkg{source: "../..", arch: arch}).manifest(nil); err != nil || m.ABI != want {
			t.Errorf("%s: ABI %q, %v, want %s", arch, m.ABI, err, want)
		}
	}
}

// Without racct, which only a boot turns on, the tests of limits are skipped.
func TestGuestsRunBothTiersWithLimits(t *testing.T) {
	for file, parts := range map[string][]string{
		"Vagrantfile":                   {`["test", "test-long"]`, "action(:reload"},
		".github/workflows/ci.yml":      {"[test, test-long]", "cache-after-prepare: true", `kern.racct.enable="1"`},
		"packaging/freebsd/guest-setup": {"for tool in go ", `kern.racct.enable="1"`},
	} {
		for _, part := range parts {
			if !strings.Contains(read(t, "../../"+file), part) {
				t.Errorf("%s lacks %s", file, part)
			}
		}
	}
}

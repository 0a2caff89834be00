// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"fmt"
	"go/build"
	"io"
	"slices"
	"strings"
)

// sharedSuites are the end-to-end packages that run on both systems.
var sharedSuites = []string{
	"test/e2e/cluster", "test/e2e/containers", "test/e2e/database", "test/e2e/health", "test/e2e/services", "test/e2e/traffic", "test/e2e/volumes",
}

// listFreeBSDTests prints the tests for a FreeBSD host, also on another system.
func listFreeBSDTests(w io.Writer) error {
	platform := build.Default
	platform.GOOS, platform.BuildTags = "freebsd", []string{"freebsdhost"}
	files, err := goOutput("list", "-e", "-find", "-f", "{{.ImportPath}} {{.TestGoFiles}} {{.XTestGoFiles}} {{.IgnoredGoFiles}}", "./...")
	if err != nil {
		return err
	}
	for line := range strings.Lines(files) {
		pkg, names, _ := strings.Cut(strings.TrimPrefix(line, "satld/"), " ")
		hasOwnTests := strings.Contains(names, "_freebsd_test.go") || strings.HasPrefix(pkg, "jail/internal/")
		if !hasOwnTests && !slices.Contains(sharedSuites, pkg) {
			continue
		}
		tests, err := readTests(platform, ".", pkg)
		if err != nil {
			return fmt.Errorf("read the tests in %s: %w", pkg, err)
		}
		for _, t := range tests {
			fmt.Fprintln(w, tierOf(t), t.pkg, t.name)
		}
	}
	return nil
}

func tierOf(t test) string {
	if slices.Contains(slices.Concat(longTier...), stepOf(t)) {
		return "long"
	}
	return "short"
}

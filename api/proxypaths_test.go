// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"satld/test/openapi"
)

// notForMonitoring are the paths with data, secrets, settings or command lines.
var notForMonitoring = []string{
	"/notifications", "/routing", "/routing/ca", "/shutdown", "/swarm/backup", "/tasks/{task}/top",
	"/services/{service}", "/services/{service}/revisions", "/services/{service}/versions",
	"/stacks/{stack}/deploys/{deploy}", "/stacks/{stack}/releases",
	"/volumes", "/volumes/{volume}", "/volumes/{volume}/export", "/volumes/{volume}/snapshots",
}

func TestDocsListThePathsForAProxy(t *testing.T) {
	page, err := os.ReadFile("../docs/reference/security.md")
	if err != nil {
		t.Fatal(err)
	}
	var listed, want []string
	for _, m := range regexp.MustCompile(`(?m)^    `+openapi.Prefix+`(\S+)$`).FindAllStringSubmatch(string(page), -1) {
		listed = append(listed, m[1])
	}
	for _, operation := range loadOpenAPI(t).Operations() {
		if path, reads := strings.CutPrefix(operation, "GET "+openapi.Prefix); reads && !slices.Contains(notForMonitoring, path) {
			want = append(want, path)
		}
	}
	slices.Sort(listed)
	slices.Sort(want)
	if len(listed) == 0 || !slices.Equal(listed, want) {
		t.Errorf("each path must be either in security.md or in notForMonitoring:\nthe page has %q,\nwant %q", listed, want)
	}
}

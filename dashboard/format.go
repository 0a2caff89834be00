// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"fmt"
	"hash/crc32"
	"html/template"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"satld/internal/util/escape"
)

// templates parses them at the first use, because most runs of the client show no dashboard.
var templates = sync.OnceValue(func() *template.Template {
	return template.Must(template.New("").Funcs(template.FuncMap{
		"asset":    assetURL,
		"line":     escape.Line,
		"image":    imageName,
		"took":     took,
		"backward": slices.Backward[[]probe],
		"spans":    spans,
		"odd":      func(i int) bool { return i%2 == 1 },
		"last":     func(n int, lines []string) []string { return lines[max(0, len(lines)-n):] },
	}).ParseFS(files, "templates/*.html"))
})

// assetURL returns an address that changes with the file, so that browsers can keep it.
func assetURL(name string) (string, error) {
	data, err := files.ReadFile("assets/" + name)
	return fmt.Sprintf("assets/%s?%x", name, crc32.ChecksumIEEE(data)), err
}

// code matches commands between backquotes, and flags.
var code = regexp.MustCompile("`([^`]*)`|(--[a-z][a-z-]*)")

// spans splits a text into prose and code, in turns.
func spans(text string) []string {
	return strings.Split(code.ReplaceAllString(escape.Line(text), "`$1$2`"), "`")
}

// took formats the duration of a probe.
func took(d time.Duration) string {
	if d < time.Second {
		return fmt.Sprintf("%.1f ms", d.Seconds()*1000)
	}
	return fmt.Sprintf("%.1f s", d.Seconds())
}

// imageName returns a reference with a short digest.
func imageName(ref string) string {
	if name, digest, ok := strings.Cut(ref, "@sha256:"); ok {
		ref = name + "@" + digest[:min(len(digest), 12)]
	}
	return escape.Line(ref)
}

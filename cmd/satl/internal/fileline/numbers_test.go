// SPDX-License-Identifier: BSD-2-Clause

package fileline

import (
	"strings"
	"testing"
)

// Whatever a value is, the check does not panic, and a refusal has its line.
func FuzzCheckValues(f *testing.F) {
	for _, value := range []string{"1e8", "1.5", ".nan", "440", "0o17", "1777", "0x10", "[1]", "{a: 1}", "${A:-0.5}", "!!int a", "''"} {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		for _, key := range []string{"mem_limit", "pids_limit", "ulimits:\n      nofile", "secrets:\n      - mode"} {
			files := Files{Dir: t.TempDir(), Env: func(string) (string, bool) { return "", false }}
			files.Add("-", []byte("services:\n  web:\n    "+key+": "+value))
			if err := files.CheckValues(); err != nil && !strings.HasPrefix(err.Error(), "stdin:") {
				t.Errorf("%s: %q: %v", key, value, err)
			}
		}
	})
}

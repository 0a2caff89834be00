// SPDX-License-Identifier: BSD-2-Clause

package cgroup

import (
	"math"
	"os"
	"path/filepath"
	"testing"
)

func TestFreeAbove(t *testing.T) {
	for name, c := range map[string]struct {
		controllers string
		files       map[string]string
		want        uint64
	}{
		"only its own limit": {"", map[string]string{"satl/task/memory.max": "10", "satl/memory.max": "max"}, math.MaxUint64},
		"v2":                 {"", map[string]string{"satl/memory.max": "100", "satl/memory.current": "90", "satl/memory.stat": "inactive_file 20\nactive_file 5\n"}, 35},
		"the tightest":       {"", map[string]string{"satl/memory.max": "100", "memory.max": "200", "memory.current": "170"}, 30},
		"over the limit":     {"", map[string]string{"satl/memory.max": "100", "satl/memory.current": "101"}, 0},
		"v1": {"memory", map[string]string{
			"satl/memory.limit_in_bytes": "100", "satl/memory.usage_in_bytes": "90", "satl/memory.stat": "inactive_file 1\ntotal_inactive_file 20\n",
		}, 30},
	} {
		root := t.TempDir()
		own := filepath.Join(root, "satl", "task")
		if err := os.MkdirAll(own, 0o700); err != nil {
			t.Fatal(err)
		}
		for file, text := range c.files {
			if err := os.WriteFile(filepath.Join(root, file), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := FreeAbove([]Group{{Controllers: c.controllers, Dir: own}}); got != c.want || err != nil {
			t.Errorf("%s: %d, %v", name, got, err)
		}
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package cgroup

import (
	"os"
	"path/filepath"
	"testing"
)

func TestKillsTellLimitFromShortage(t *testing.T) {
	for name, c := range map[string]struct {
		files     map[string]string
		nodeShort bool
	}{
		"v2 at its limit":      {map[string]string{"memory.events": "max 9\noom 1\n"}, false},
		"v2 with a full cache": {map[string]string{"memory.events": "max 9\noom 0\n"}, true},
		"v1 at its limit":      {map[string]string{"memory.limit_in_bytes": "8388608", "memory.max_usage_in_bytes": "8384512"}, false},
		"v1 out of swap":       {map[string]string{"memory.memsw.limit_in_bytes": "8388608", "memory.memsw.max_usage_in_bytes": "8388608"}, false},
		"v1 below its limit":   {map[string]string{"memory.limit_in_bytes": "8388608", "memory.max_usage_in_bytes": "4096"}, true},
	} {
		dir := t.TempDir()
		c.files["kills"] = "oom_kill 2\n"
		for file, text := range c.files {
			if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := Kills(filepath.Join(dir, "kills")); got.Count != 2 || got.NodeShort != c.nodeShort {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

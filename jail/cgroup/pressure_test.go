// SPDX-License-Identifier: BSD-2-Clause

package cgroup

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestCPUWait(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"cpu.stat":     "usage_usec 2000\nuser_usec 1000\n",
		"cpu.pressure": "some avg10=1.75 avg60=4.10 avg300=1.94 total=9000000\nfull avg10=0.00 avg60=0.00 avg300=0.00 total=3000000\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s, err := CPUWait([]Group{{Controllers: "cpu"}, {Dir: dir}})
	if err != nil || s.Used != 2*time.Millisecond || s.Waited != 3*time.Second {
		t.Errorf("got %+v, %v", s, err)
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package bsdsys

import (
	"os"
	"testing"
)

func TestCPUWait(t *testing.T) {
	if s, err := CPUWait(os.Getpid()); err != nil || s.Used <= 0 {
		t.Errorf("got %+v, %v", s, err)
	}
	if load, err := loadAverage(); err != nil || load > 10000 {
		t.Errorf("load average: %v, %v", load, err)
	}
}

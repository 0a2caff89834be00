// SPDX-License-Identifier: BSD-2-Clause

package bsdsys

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"slices"
	"time"

	"satld/internal/host/cpuwait"
)

// longQueue is the load average for each CPU from which a runnable thread mostly waits.
const longQueue = 2

// CPUWait samples the jail that has a process.
func CPUWait(pid int) (cpuwait.Sample, error) {
	s := cpuwait.Sample{At: time.Now()}
	p, err := FindProcess(pid)
	if err != nil {
		return s, err
	}
	if s.Used, err = cpuTimeOf(p.Jail()); err != nil {
		return s, err
	}
	load, err := loadAverage()
	if err != nil || load < float64(longQueue*runtime.NumCPU()) {
		return s, err
	}
	threads, err := decodeProcesses(readSysctl("kern.proc.all")) // kern.proc.proc has only one thread of each process
	s.Queued = slices.ContainsFunc(threads, func(t *Process) bool { return t.jid == p.jid && t.state == runnable })
	return s, err
}

// loadAverage returns that of the last minute.
func loadAverage() (float64, error) {
	raw, err := readSysctl("vm.loadavg")
	if err != nil {
		return 0, err
	}
	var loadavg struct {
		Averages [3]uint32
		_        uint32
		Scale    int64
	}
	if _, err := binary.Decode(raw, binary.NativeEndian, &loadavg); err != nil {
		return 0, fmt.Errorf("sysctl vm.loadavg: %w", err)
	}
	return float64(loadavg.Averages[0]) / float64(loadavg.Scale), nil
}

// SPDX-License-Identifier: BSD-2-Clause

// Package resources has the limits of containers, which the daemon and the clients of its builder share.
package resources

// Limits are what the processes of a container may use together. A zero value means no limit,
// or the system's default.
type Limits struct {
	MemoryBytes       int64
	MemoryReservation int64 // kept for the container when memory is short
	MemorySwap        int64 // memory and swap space together; -1 is unlimited
	Swappiness        *uint64
	OOMKillDisable    bool
	NanoCPUs          int64
	CPUShares         uint64
	CPUPeriod         uint64 // microseconds
	CPUQuota          int64  // microseconds in each period
	RealtimePeriod    uint64
	RealtimeRuntime   int64
	CPUs, MemoryNodes string // sets such as "0-2,5"
	Pids              int64  // -1 is unlimited
	BlockIO           BlockIO
}

// BlockIO limits the use of disks.
type BlockIO struct {
	Weight                                   uint16
	DeviceWeights                            []DeviceRate
	ReadBytes, WriteBytes, ReadOps, WriteOps []DeviceRate // per second
}

// DeviceRate is a limit or a weight for one device.
type DeviceRate struct {
	Path string
	Rate uint64
}

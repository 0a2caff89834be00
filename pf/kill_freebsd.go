// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"fmt"
	"os"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// pfiocNV is struct pfioc_nv of net/pfvar.h.
type pfiocNV struct {
	data unsafe.Pointer
	len  uintptr // of what data holds
	size uintptr // of data
}

// diocKillStatesNV is _IOWR('D', 41, struct pfioc_nv).
const diocKillStatesNV = 0xc0000000 | unsafe.Sizeof(pfiocNV{})<<16 | 'D'<<8 | 41

// killStates kills states through /dev/pf, which takes some microseconds for each. It
// returns how many existed.
func killStates(ids []uint64, creators []uint32) (killed int, err error) {
	dev, err := os.OpenFile("/dev/pf", os.O_RDWR, 0)
	if err != nil {
		return 0, err
	}
	defer dev.Close()
	data := make([]byte, 4096) // for the request, and then the reply
	for i, id := range ids {
		nv := &pfiocNV{data: unsafe.Pointer(&data[0]), len: uintptr(copy(data, killRequest(id, creators[i]))), size: uintptr(len(data))} //nolint:gosec // the ioctl takes a pointer, and size bounds it
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, dev.Fd(), diocKillStatesNV, uintptr(unsafe.Pointer(nv)))
		runtime.KeepAlive(data)
		if errno != 0 {
			return killed, fmt.Errorf("/dev/pf: DIOCKILLSTATESNV: %w", errno)
		}
		killed += int(killedBy(data[:min(nv.len, nv.size)]))
	}
	return killed, nil
}

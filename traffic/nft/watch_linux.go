// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"satld/internal/host/nfbatch"
)

// tableHandle is NFTA_TABLE_HANDLE, a number that differs for each table that is created.
const tableHandle = 4

// Watch implements traffic.Redirector. It calls lost when a transaction has deleted or replaced one of the
// tables, as `nft flush ruleset` does. Other transactions cost one request to the kernel for each table.
func (r *Redirector) Watch(ctx context.Context, lost func()) error {
	commits, err := subscribe()
	if err != nil {
		return fmt.Errorf("subscribe to changes of nftables: %w", err)
	}
	defer commits.Close()
	defer context.AfterFunc(ctx, func() { commits.Close() })()
	var k kernel
	defer k.close()
	handles := make(map[family]string)
	for {
		for _, f := range r.families {
			handle, err := k.handleOf(f, r.table)
			if err != nil {
				return fmt.Errorf("look for nft table %s: %w", r.table, err)
			}
			if last := handles[f]; handle == "" || last != "" && last != handle {
				lost()
			}
			handles[f] = handle
		}
		// ENOBUFS means that messages were dropped. Their content is not needed.
		if _, err := commits.Read(make([]byte, 1)); ctx.Err() != nil {
			return nil
		} else if err != nil && !errors.Is(err, unix.ENOBUFS) {
			return fmt.Errorf("receive changes of nftables: %w", err)
		}
	}
}

// subscribe returns a socket that receives one message at the end of each transaction. A filter in the kernel drops
// the messages about each rule.
func subscribe() (*os.File, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.NETLINK_NETFILTER)
	if err != nil {
		return nil, err
	}
	const typeOffset = 4 // in struct nlmsghdr, which has the host's byte order; BPF loads in the network's
	newGen := binary.BigEndian.Uint16(binary.NativeEndian.AppendUint16(nil, unix.NFNL_SUBSYS_NFTABLES<<8|unix.NFT_MSG_NEWGEN))
	filter := [...]unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_H | unix.BPF_ABS, K: typeOffset},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: uint32(newGen), Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SizeofNlMsghdr},
		{Code: unix.BPF_RET | unix.BPF_K, K: 0},
	}
	err = unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]})
	if err == nil {
		err = unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: 1 << (unix.NFNLGRP_NFTABLES - 1)})
	}
	if err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), "nftables"), nil
}

// handleOf returns the handle of a table, or "" if it does not exist.
func (k *kernel) handleOf(f family, table string) (string, error) {
	handle, err := k.number(nfbatch.Request(f.number(), unix.NFT_MSG_GETTABLE, 0, nfbatch.Text(unix.NFTA_TABLE_NAME, table)), tableHandle)
	if errors.Is(err, unix.ENOENT) {
		return "", nil
	}
	return string(handle), err
}

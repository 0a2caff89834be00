// SPDX-License-Identifier: BSD-2-Clause

package firewall

import (
	"encoding/binary"
	"errors"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"satld/internal/host/nfbatch"
)

// generation returns a number that changes with each transaction of nftables.
func generation() (uint16, error) {
	answers, err := nfbatch.Request(unix.AF_UNSPEC, unix.NFT_MSG_GETGEN, 0).Execute(unix.NETLINK_NETFILTER, 0)
	if err != nil {
		return 0, err
	}
	if len(answers) != 1 || len(answers[0]) < nl.SizeofNfgenmsg {
		return 0, errors.New("unexpected answer of the kernel")
	}
	// The header has the lower half of the number, as its res_id.
	return binary.BigEndian.Uint16(answers[0][2:]), nil
}

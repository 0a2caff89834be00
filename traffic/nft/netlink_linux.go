// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// generation returns the ID of the current nftables ruleset. It changes with each
// transaction of any program, and is never 0.
func generation() (uint32, error) {
	id, err := ask(unix.AF_UNSPEC, unix.NFT_MSG_GETGEN, unix.NFT_MSG_NEWGEN, unix.NFTA_GEN_ID)
	if err != nil {
		return 0, fmt.Errorf("read nftables generation: %w", err)
	}
	return binary.BigEndian.Uint32(id), nil
}

// ask sends a request to nftables, and returns a numeric attribute of its answer.
func ask(family uint8, request int, answer, attribute uint16, args ...*nl.RtAttr) ([]byte, error) {
	req := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_NFTABLES<<8|request, 0)
	req.AddData(&nl.Nfgenmsg{NfgenFamily: family, Version: nl.NFNETLINK_V0})
	for _, a := range args {
		req.AddData(a)
	}
	answers, err := req.Execute(unix.NETLINK_NETFILTER, unix.NFNL_SUBSYS_NFTABLES<<8|answer)
	if err != nil {
		return nil, err
	}
	for _, a := range answers {
		attrs, err := nl.ParseRouteAttr(a[nl.SizeofNfgenmsg:])
		if err != nil {
			return nil, err
		}
		for _, attr := range attrs {
			if attr.Attr.Type == attribute && len(attr.Value) >= 4 {
				return attr.Value, nil
			}
		}
	}
	return nil, errors.New("the kernel's answer lacks the value")
}

// SPDX-License-Identifier: BSD-2-Clause

// Package nfbatch sends transactions to nftables over netlink, without a process of nft(8). It is empty on
// other systems than Linux.
//
// github.com/google/nftables 0.3 cannot tie a transaction to a generation of the ruleset, and has the kernel
// acknowledge each request, which overflows the socket in a large transaction.
package nfbatch

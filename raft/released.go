// SPDX-License-Identifier: BSD-2-Clause

package raft

// This file keeps names of release 9a80fcb.

// Member is the former name of Server.
//
// Deprecated: use Server.
type Member = Server

// Node is the former name of Proposer.
//
// Deprecated: use Proposer.
type Node = Proposer

// Trouble is the former name of StorageError.
//
// Deprecated: use StorageError.
func (n *Proposer) Trouble() error { return n.StorageError() }

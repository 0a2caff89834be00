// SPDX-License-Identifier: BSD-2-Clause

// Package nft keeps the import path of traffic/nft from release 9a80fcb.
//
// Deprecated: use satld/traffic/nft.
package nft

import "satld/traffic/nft"

// Config is nft.Config.
type Config = nft.Config

// Redirector is nft.Redirector.
type Redirector = nft.Redirector

// Timeout is nft.Timeout.
const Timeout = nft.Timeout

// New is nft.New.
func New(cfg Config) (*Redirector, error) { return nft.New(cfg) }

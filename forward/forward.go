// SPDX-License-Identifier: BSD-2-Clause

// Package forward keeps the import path of traffic/forward from release 9a80fcb.
//
// Deprecated: use satld/traffic/forward.
package forward

import "satld/traffic/forward"

// Config is forward.Config.
type Config = forward.Config

// Forwarder is forward.Forwarder.
type Forwarder = forward.Forwarder

// DefaultLimit is forward.DefaultLimit.
const DefaultLimit = forward.DefaultLimit

// New is forward.New.
func New(cfg Config) *Forwarder { return forward.New(cfg) }

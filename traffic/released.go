// SPDX-License-Identifier: BSD-2-Clause

package traffic

import "satld/traffic/redirect"

// This file keeps names of release 9a80fcb.

// Member is the former name of Backend.
//
// Deprecated: use Backend.
type Member = Backend

// Port is the former name of redirect.Port.
//
// Deprecated: use redirect.Port.
type Port = redirect.Port

// Members is the former name of Backends.
//
// Deprecated: use Backends.
func (t *Table) Members() []Backend { return t.Backends() }

// Own is the former name of LocalBackends.
//
// Deprecated: use LocalBackends.
func (t *Table) Own() ([]Backend, <-chan struct{}) { return t.LocalBackends() }

// SPDX-License-Identifier: BSD-2-Clause

package redirect

// This file keeps names of release 9a80fcb.

// Any is the former name of AnyHost.
//
// Deprecated: use AnyHost.
func (k Key) Any() bool { return k.AnyHost() }

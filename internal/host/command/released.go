// SPDX-License-Identifier: BSD-2-Clause

package command

import "time"

// This file keeps names of release 9a80fcb.

// Bound is the former name of Current.
//
// Deprecated: use Current.
func (p *AdaptiveTimeout) Bound() time.Duration { return p.Current() }

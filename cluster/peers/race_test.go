// SPDX-License-Identifier: BSD-2-Clause

//go:build race

package peers

import "runtime"

// The timers of a synctest bubble share one context of the race detector, which crashes if two threads
// run them at once (golang/go#78156). It finds races with one thread too.
func init() { runtime.GOMAXPROCS(1) }

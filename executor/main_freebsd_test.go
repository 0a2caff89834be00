// SPDX-License-Identifier: BSD-2-Clause

package executor

// The tests address the fake runtime by container ID on both platforms.
func init() { nameJailsByTask = false }

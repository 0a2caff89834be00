// SPDX-License-Identifier: BSD-2-Clause

package sim_test

// Without this import, go test would reuse its results after a change of the daemon.
import _ "satld/test/internal/sim/world"

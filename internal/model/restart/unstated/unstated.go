// SPDX-License-Identifier: BSD-2-Clause

// Package unstated has what the client shares with package restart. Importing that would link SwarmKit's logger,
// which prints the messages of gRPC.
package unstated

import "time"

// Window marks the policy of a Compose service without the key restart: on-failure, with this window and
// no limit of attempts. A window means nothing else without that limit, and no user would choose this value.
//
// A task that exits with 0 within the window has completed, as in Docker Compose. One that has run for longer is a server
// or a worker, and is restarted.
const Window = time.Minute + time.Millisecond

// SPDX-License-Identifier: BSD-2-Clause

package volumestate

// ReplaceMember is the advice for lost data of a service whose members may replicate it. A member of a Raft
// cluster that begins with a backup has forgotten its votes and the writes that it has acknowledged.
const ReplaceMember = "replace the member as in docs/guides/replicated-database.md: a backup is unsafe if the members replicate their data"

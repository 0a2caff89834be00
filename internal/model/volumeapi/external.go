// SPDX-License-Identifier: BSD-2-Clause

package volumeapi

// AdviceIfExternal ends the message about a node that lacks an external volume.
const AdviceIfExternal = "create or import it there, or remove 'external: true' from the file"

// SPDX-License-Identifier: BSD-2-Clause

package volumeapi

// LabelShared is the service label with which further replicas run beside the volume of the first one, instead of
// getting their own on another node.
const LabelShared = "satl.volume.shared"

// SPDX-License-Identifier: BSD-2-Clause

package imageuse

import "context"

// Observer follows the store of images.
type Observer interface {
	// Claim is called before an image is added, tagged, pinned or built upon.
	Claim(id string)
	// Use is called when a container of an image starts.
	Use(id string)
	// MakeRoom is called again and again while an image arrives, which waits for it. It may remove images.
	MakeRoom(ctx context.Context)
}

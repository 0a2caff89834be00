// SPDX-License-Identifier: BSD-2-Clause

// Package image stores images. They are pulled or loaded, unpacked once, and
// mounted as the root file system of each container.
//
// Store combines three parts: catalog has the images and their names, layerStore the
// unpacked layers, and containerRoots a root for each container. An image is deleted
// with its last name, unless a container needs it; a layer when no image and no
// container needs it. Nothing is deleted below a mount point (see fstree.Remove).
//
// Roots are overlay mounts on Linux, clones of ZFS datasets on a FreeBSD host
// that has a dataset for them, and full copies elsewhere; see rootMaker. Of the
// datasets, the package owns layers and containers below the root dataset and
// touches no others.
//
// Store.Commit makes a layer of the differences between a root and its image. Equal
// changes make equal layers on every kind of root. Archives contain sparse files in
// full, and unpacked layers have the holes again. A push compresses each layer once,
// while it uploads it, and records the digest, so the next push only asks for that.
package image

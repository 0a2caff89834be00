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
package image

// SPDX-License-Identifier: BSD-2-Clause

// Package build builds images with BuildKit's solver, which runs inside satld.
//
// Builder serves its clients: docker and Compose with buildx talk to the solver directly (ServeGRPC,
// ServeSession), and Build translates the requests of clients without buildx. It starts an engine, the
// solver with its cache, for the first of them. The solver gets from satld
//
//	worker       which parts of satld perform which operation
//	baseSource   base images from the image store, after a pull with the client's credentials
//	exporter     finished images, for the image store
//	layers       the files of steps
//	steps        the containers of steps
//
// All files of the solver are in the directory of image.BuildRoots.Begin, and never synced to disk:
// after a power failure the cache is deleted. If something in it is damaged, openEngine begins a new one.
// If only satld was killed, just the kept files of contexts are deleted. A reserve of 2 MB lets the cache
// be pruned on a full disk.
//
// A step runs in a container without a record. On Linux, its overlay's upper directory becomes the layer,
// unless its form differs from that (image/take.go). Steps that copy make equal layers of equal files, at
// any time and on any node: files keep the times of their source, and directories get a time that follows
// from their content (fstree.Diff.SteadyTimes). With the build argument SOURCE_DATE_EPOCH, no file of the
// build is newer than that, and equal commands make equal images (sourcedate.go).
package build

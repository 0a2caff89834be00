// SPDX-License-Identifier: BSD-2-Clause

// Package fakefreebsd lets tests run the FreeBSD code path on Linux. It
// provides stand-ins for ocijail, pfctl, ifconfig, zfs, mount and others, which
// behave as the manual pages say and as observed on FreeBSD, and fail on
// demand. For tests only.
//
// The stand-ins accept exactly the command lines that satld uses: see the table
// in tool/forms_linux.go. Any other one fails the test. A change of satld that
// needs another command extends the table.
//
// satld's system calls reach the same stand-ins, through package toolkernel.
//
// TestConformance runs the same commands on the fake and, with the build tag
// freebsdhost, on FreeBSD, and expects the same output of both.
//
// Install creates one host. Its tools are in Bin, which goes first in PATH, and
// share one state (package world) that the test reads and changes through the
// Fake. Several hosts in one process are independent of each other.
//
// What is real: a jail's processes are real processes, chrooted into the
// bundle's root, with the stdio that `ocijail create` inherited. A jail is
// identified by its root directory, so two live jails must not share one.
// Mounts are real: nullfs is a bind mount, tmpfs is tmpfs, and devfs, fdescfs
// and each ZFS file system are a tmpfs with its own device number. So is the
// network: ifconfig also configures the network namespace it runs in. A bridge
// is a bridge, an epair is a veth, a vxlan is a vxlan, and a VNET jail has its
// own namespace. Call it only in a namespace made for the test.
//
// Packets do not pass through the fake pf: Packet returns what pf would do with
// one, states included, and the test then connects to the backend itself.
//
// Deliberate differences from a real host: the fake refuses to unmount a mount
// that is in use where ocijail unmounts by force, which is harder on the
// caller. A dying jail (see Dying) keeps its interfaces and the file system of
// its root until it is gone. Operations that make a real host panic or corrupt
// its state are recorded in Wrongs and fail the test at its end: destroying an
// epair while its other end is in a VNET, returning an interface to a host that
// already has one of that name, mounting a devfs without a ruleset.
package fakefreebsd

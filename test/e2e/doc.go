// SPDX-License-Identifier: BSD-2-Clause

// Package e2e tests the built programs end to end: the real daemon, container
// runtime, network namespaces and packet filter, with the docker CLI as the
// client.
//
// The tests are in a package for each subject, and share internal/harness. Those that call
// testutil.Core run in make test, and the others in make test-long.
//
// Every test starts its own daemon in a scratch directory and fails if a
// process, mount, interface or rule of the packet filter is left behind. On Linux, all daemons
// run in a separate network and mount namespace. The tests need root, docker, and runc and nft or
// ocijail and pf; without them they are skipped with the reason.
package e2e

// SPDX-License-Identifier: BSD-2-Clause

// Package e2e tests the built programs end to end: the real daemon, container
// runtime, network namespaces and packet filter, with the docker CLI as the
// client.
//
// The tests are in a package for each subject, and share internal/harness. Those that call
// testutil.Core run in make test, and the others in make test-long.
//
// Every test starts its own daemon in a scratch directory and fails if a
// process, mount, interface, namespace or nft table is left behind. All daemons
// run in a separate network and mount namespace. The tests need root, runc, nft
// and docker; without them they are skipped with the reason.
package e2e

// SPDX-License-Identifier: BSD-2-Clause

// Package freebsd tests all of satld's FreeBSD code on Linux. It builds satld
// to use FreeBSD's tools and runs it on a fake host (test/fakefreebsd) in its
// own network namespace, with the docker CLI and the API as clients. The
// package contains only tests.
package freebsd

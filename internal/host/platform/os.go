// SPDX-License-Identifier: BSD-2-Clause

package platform

// OS is the system whose tools the program runs: ocijail, pfctl and ifconfig, or runc and nft. It is
// Native, except in tests that run the FreeBSD code on Linux (test/fakefreebsd). As a variable, it lets
// those tests share all compiled packages with the others.
var OS = Native

// SPDX-License-Identifier: BSD-2-Clause

// Package platform names the operating system whose tools satld uses, and describes the machine: IPv6, its memory
// and its current boot. Code that depends on system calls is selected by GOOS instead.
package platform

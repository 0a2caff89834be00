// SPDX-License-Identifier: BSD-2-Clause

//go:build !linux && !freebsd

// Command satl-init is satld's helper inside a container.
package main

import "os"

func main() {
	os.Stderr.WriteString("satl-init: only FreeBSD and Linux need this command\n")
	os.Exit(1)
}

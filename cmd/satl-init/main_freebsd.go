// SPDX-License-Identifier: BSD-2-Clause

// Command satl-init is satld's helper inside a jail, where it opens the sockets of DNS and of probes. satld
// can do that too, but its start takes longer than all other steps of a container's.
package main

import (
	"log"
	"os"

	"satld/internal/host/dnssockets"
)

func main() {
	log.SetFlags(0)
	log.SetPrefix("satl-init: ")
	if len(os.Args) < 2 || os.Args[1] != dnssockets.JailCommand {
		log.Fatal("only satld runs this program")
	}
	if err := dnssockets.JailMain(os.Args[2:]); err != nil {
		log.Fatal(err)
	}
}

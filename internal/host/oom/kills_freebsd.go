// SPDX-License-Identifier: BSD-2-Clause

package oom

import (
	"fmt"

	"golang.org/x/sys/unix"

	"satld/internal/host/bsdsys"
)

// ReadJailLog reads the kernel's messages. New ones replace the oldest, so a count can also fall.
func ReadJailLog() (_ JailLog, err error) {
	for range 5 { // the call fails if a message is added while it runs
		var messages string
		if messages, err = unix.Sysctl("kern.msgbuf"); err == nil {
			return parseJailLog(messages), nil
		}
	}
	return JailLog{}, fmt.Errorf("read the kernel's messages: %w", err)
}

// Kills returns the kills in the jail with a name.
func (l JailLog) Kills(name string) Kills {
	jid, err := bsdsys.JailID(name)
	if err != nil { // it was removed
		return Kills{Count: l.atLimit[name]}
	}
	return l.kills(name, jid)
}

// SPDX-License-Identifier: BSD-2-Clause

package oom

import (
	"regexp"
	"strconv"
	"strings"
)

// Kills counts the processes of a container that the kernel has killed for memory.
type Kills struct {
	Count int
	// NodeShort means that the node was short of memory: there are kills, and the container has never reached a limit of its own.
	NodeShort bool
}

// Messages of FreeBSD's kernel: of the rule with the action "log" that each memory limit has (rctl(8)), and of
// vm_pageout_oom in sys/vm/vm_pageout.c.
var (
	limitMessage    = regexp.MustCompile(`rctl: rule "jail:([^:]+):memoryuse:log=`)
	shortageMessage = regexp.MustCompile(`\), jid (\d+), uid \d+, was killed: (?:failed to reclaim memory|a thread waited too long to allocate a page|out of swap space)`)
)

// bootMessage separates the messages of boots, which use the same numbers for their jails.
const bootMessage = "---<<BOOT>>---"

// JailLog has the kills that the messages of FreeBSD's kernel tell of.
type JailLog struct {
	atLimit    map[string]int // by the jail's name
	inShortage map[string]int // by its number
}

func parseJailLog(messages string) JailLog {
	if i := strings.LastIndex(messages, bootMessage); i >= 0 {
		messages = messages[i:]
	}
	count := func(message *regexp.Regexp) map[string]int {
		byJail := make(map[string]int)
		for _, match := range message.FindAllStringSubmatch(messages, -1) {
			byJail[match[1]]++
		}
		return byJail
	}
	return JailLog{atLimit: count(limitMessage), inShortage: count(shortageMessage)}
}

func (l JailLog) kills(name string, jid int) Kills {
	atLimit, inShortage := l.atLimit[name], l.inShortage[strconv.Itoa(jid)]
	return Kills{Count: atLimit + inShortage, NodeShort: inShortage > 0 && atLimit == 0}
}

// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"strings"

	"satld/internal/host/command"
	"satld/internal/host/finding"
)

const jailsTopic finding.Topic = "other jails"

// rcSubr is FreeBSD's rc.subr(8).
const rcSubr = "/etc/rc.subr"

// printJailList prints the jails that `service jail stop` removes. It reads the settings as that
// script does, because they can be in several files. $0 is rc.subr(8).
const printJailList = `. "$0" && load_rc_config jail && if checkyesno jail_enable; then echo ${jail_list:-_ALL}; fi`

// checkJailService returns a note if FreeBSD's own service for jails would remove those of tasks.
func checkJailService(ctx context.Context, subr string) []finding.Finding {
	if _, err := os.Stat(subr); errors.Is(err, fs.ErrNotExist) {
		return nil // the system has no rc.d
	}
	list, err := command.Run(ctx, command.New("/bin/sh", "-c", printJailList, subr))
	if err != nil {
		return []finding.Finding{jailsTopic.Unchecked(err)}
	}
	if !strings.HasSuffix(strings.TrimSpace(list), "_ALL") { // rc.conf may print something first
		return nil
	}
	return []finding.Finding{jailsTopic.Note(`jail_enable is on and jail_list names no jails, so "service jail stop" and "service jail restart" `+
		`also kill the tasks of satld: name your own jails, as in sysrc jail_list="www mail"`, "")}
}

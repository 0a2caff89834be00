// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"os"
	"strings"
	"testing"

	"satld/cmd/satl/internal/daemontest"
)

func TestNotifyRefusesBadArguments(t *testing.T) {
	const url = "https://receiver.test/s3cret"
	d := daemontest.Start(t, nil)
	for args, want := range map[string]string{
		"mute web":                     "is no duration",
		"set":                          "either a URL or --url-file",
		"set --url-file " + url:        "not a URL",
		"set --url-file " + os.DevNull: "the first line is empty",
		"set --ca-file " + os.DevNull + " " + url: "the file is empty",
		"heartbeat --interval 0 " + url:           "between 1s and 24h",
		"rm " + url:                               "webhook, heartbeat or both",
	} {
		_, stderr, code := runSatl(t, nil, strings.Fields("-H unix://"+d.Socket+" notify "+args)...)
		if code == 0 || !strings.Contains(stderr, want) || strings.Contains(stderr, "s3cret") {
			t.Errorf("%s: exit code %d and %q, want %q", args, code, stderr, want)
		}
	}
}

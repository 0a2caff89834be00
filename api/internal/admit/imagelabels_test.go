// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"strings"
	"testing"

	"satld/internal/model/remedy"
)

func TestProbeFlags(t *testing.T) {
	for value, want := range map[string]string{
		"http://localhost:7878/ping": "--health-http /ping --health-port 7878",
		"http://localhost:3000":      "--health-http / --health-port 3000",
		"https://127.0.0.1/a?b=c&d":  "--health-https '/a?b=c&d' --health-port 443",
		"pg_isready -q":              "--health-cmd 'pg_isready -q'",

		"": "", "${ENDPOINT}": "", "http://example.com/": "", "http://localhost:x/": "", "http://localhost/it's": "", "tcp://localhost:1": "",
	} {
		if got := strings.Trim(remedy.Shell(remedy.For("web", nil).Edit(labelProbe(value)...).Flags...), "`"); got != want {
			t.Errorf("%q: got %q, want %q", value, got, want)
		}
	}
}

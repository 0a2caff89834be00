// SPDX-License-Identifier: BSD-2-Clause

package connection

import (
	"strings"
	"testing"
)

func TestStartHint(t *testing.T) {
	for want, got := range map[string]string{
		"`service satld start`":   startHint("freebsd", false),
		"`systemctl start satld`": startHint("linux", true),
		"`satld`":                 startHint("linux", false),
	} {
		if !strings.Contains(got, want) {
			t.Errorf("got %q, want %s", got, want)
		}
	}
}

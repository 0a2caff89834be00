// SPDX-License-Identifier: BSD-2-Clause

package hostfacts

import (
	"strings"
	"testing"
)

func TestOSRelease(t *testing.T) {
	name, version := osRelease(strings.NewReader("NAME=x\nPRETTY_NAME=\"Debian GNU/Linux 12 (bookworm)\"\nVERSION_ID='12'\n"), "linux")
	if name != "Debian GNU/Linux 12 (bookworm)" || version != "12" {
		t.Error(name, version)
	}
	if name, version = osRelease(strings.NewReader(""), "linux"); name != "linux" || version != "" {
		t.Error(name, version)
	}
}

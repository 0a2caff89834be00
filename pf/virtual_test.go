// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"strings"
	"testing"
)

func TestClientPorts(t *testing.T) {
	for want, servers := range map[string][]uint16{
		"10000:65535":             {80},
		"10000:18079 18081:65535": {18080},
		"10002:10002 10004:65534": {10000, 10001, 10003, 65535},
	} {
		if got := strings.Join(clientPorts(servers), " "); got != want {
			t.Errorf("without %v: %s, want %s", servers, got, want)
		}
	}
}

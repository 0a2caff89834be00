// SPDX-License-Identifier: BSD-2-Clause

package freebsd

import (
	"net/http"
	"strings"
	"testing"

	"satld/api/satl"
	"satld/test/fakefreebsd"
)

func TestStatusNamesFlushedRules(t *testing.T) {
	t.Parallel()
	r := startHost(t)
	problems := func() string {
		var s satl.Status
		r.mustCall(http.MethodGet, "/satl/v1/status", nil, &s)
		return strings.Join(s.Problems, "\n")
	}
	const remedy = "pfctl -f /etc/pf.conf"
	r.MainRuleset("")
	r.eventually("the status has the remedy", func() bool { return strings.Contains(problems(), remedy) })
	r.eventually("other managers can read it", func() bool { return strings.Contains(r.docker("node", "inspect", "self"), remedy) })
	r.MainRuleset(fakefreebsd.MainRuleset)
	r.eventually("the problem is gone", func() bool { return problems() == "" })
}

// SPDX-License-Identifier: BSD-2-Clause

package freebsd

import (
	"net/http"
	"strings"
	"testing"

	"satld/api/satl"
	"satld/test/fakefreebsd"
)

func TestBlockRuleAppliesToPublishedPort(t *testing.T) {
	t.Parallel()
	r := startHost(t)
	r.ruleset = strings.Replace(r.ruleset, "\nanchor", "\nblock drop in quick from 203.0.113.66 to any\nanchor", 1)
	r.MainRuleset(r.ruleset)
	r.docker("service", "create", "--detach", "--no-resolve-image", "--name", "web", "--publish", "8080:80", "app:1", "/app")
	r.awaitRunning("web", 1)
	r.eventually("a client is redirected", func() bool { return r.Packet("tcp", "203.0.113.7:4000", "192.0.2.10:8080").Backend.IsValid() })
	if v := r.Packet("tcp", "203.0.113.66:4000", "192.0.2.10:8080"); !v.Dropped {
		t.Errorf("the banned client gets %+v", v)
	}
}

func TestStatusNamesSkippedBridge(t *testing.T) {
	t.Parallel()
	r := startHost(t)
	problems := func() string {
		var s satl.Status
		r.mustCall(http.MethodGet, "/satl/v1/status", nil, &s)
		return strings.Join(s.Problems, "\n")
	}
	r.docker("service", "create", "--detach", "--no-resolve-image", "--name", "web", "app:1", "/app")
	r.awaitRunning("web", 1)
	const line = "set skip on satl0"
	r.MainRuleset(line + "\n" + fakefreebsd.MainRuleset)
	r.eventually("the status names the line", func() bool { return strings.Contains(problems(), line) })
	r.MainRuleset(fakefreebsd.MainRuleset)
	r.eventually("the problem is gone", func() bool { return problems() == "" })
}

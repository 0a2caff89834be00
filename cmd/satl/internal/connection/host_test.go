// SPDX-License-Identifier: BSD-2-Clause

package connection

import (
	"slices"
	"strings"
	"testing"
)

func TestResolveHost(t *testing.T) {
	for _, c := range []struct {
		flag      []string
		env, want string
		refused   string
	}{
		{nil, "", DefaultHost, ""},
		{nil, "unix:///tmp/a.sock", "unix:///tmp/a.sock", ""},
		{[]string{"unix:///tmp/b.sock"}, "unix:///tmp/a.sock", "unix:///tmp/b.sock", ""},
		{nil, "/tmp/a.sock", "unix:///tmp/a.sock", ""},
		{[]string{"tcp://127.0.0.1:2375"}, "", "tcp://127.0.0.1:2375", ""},
		{[]string{""}, "", "", "empty"},
		{nil, "satl.sock", "", "satl.sock"},
		{[]string{"ssh://root@node"}, "", "ssh://root@node", ""},
	} {
		got, err := resolveHost(c.flag, c.env)
		if got != c.want || (err != nil) != (c.refused != "") || err != nil && !strings.Contains(err.Error(), c.refused) {
			t.Errorf("flag %q, %s=%q: %q, %v", c.flag, EnvHost, c.env, got, err)
		}
	}
}

// Docker's variables are removed, but not registry logins.
func TestUnsetIgnored(t *testing.T) {
	var dropped []string
	UnsetIgnored(func(name string) error { dropped = append(dropped, name); return nil })
	for _, name := range []string{"DOCKER_CONTEXT", "DOCKER_CONTENT_TRUST"} {
		if !slices.Contains(dropped, name) {
			t.Errorf("%s is kept", name)
		}
	}
	for _, name := range []string{"DOCKER_CONFIG", "DOCKER_AUTH_CONFIG", "DOCKER_TLS_VERIFY", EnvHost} {
		if slices.Contains(dropped, name) {
			t.Errorf("%s is dropped", name)
		}
	}
}

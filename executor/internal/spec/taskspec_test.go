// SPDX-License-Identifier: BSD-2-Clause

package spec

import "testing"

func TestFilePaths(t *testing.T) {
	for name, want := range map[string][2]string{
		"a": {"/run/secrets/a", "/a"}, "a/b": {"/run/secrets/a/b", "/a/b"}, "/etc/x": {"/etc/x", "/etc/x"},
		"/etc//../x/": {"/x", "/x"}, "../x": {"/run/x", "/x"},
	} {
		if got := [2]string{SecretPath(name), ConfigPath(name)}; got != want {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
	for id, want := range map[string]int{"": 0, "0": 0, "1000": 1000} {
		if got, err := FileOwner(id); got != want || err != nil {
			t.Errorf("FileOwner(%q) = %d, %v", id, got, err)
		}
	}
	for _, id := range []string{"-1", "root", "4294967296", "1 "} {
		if _, err := FileOwner(id); err == nil {
			t.Errorf("FileOwner accepts %q", id)
		}
	}
}

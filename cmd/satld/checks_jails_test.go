// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCheckJailService(t *testing.T) {
	const advice = "sysrc jail_list="
	subr := filepath.Join(t.TempDir(), "rc.subr")
	if found := checkJailService(t.Context(), subr); len(found) > 0 {
		t.Errorf("without rc.d: %v", found)
	}
	for settings, want := range map[string]string{
		`jail_enable=YES`:                      advice,
		`jail_enable=YES jail_list=_ALL`:       advice,
		`echo hello; jail_enable=YES`:          advice,
		`jail_enable=YES jail_list="www mail"`: "",
		`jail_enable=NO`:                       "",
		`exit 2`:                               "cannot check",
	} {
		standIn := "load_rc_config() { " + settings + "; }\n" + `checkyesno() { eval "[ \$$1 = YES ]"; }` + "\n"
		if err := os.WriteFile(subr, []byte(standIn), 0o600); err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, f := range checkJailService(t.Context(), subr) {
			got += f.String()
		}
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", settings, got, want)
		}
	}
}

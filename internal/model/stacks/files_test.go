// SPDX-License-Identifier: BSD-2-Clause

package stacks

import (
	"fmt"
	"testing"

	"satld/internal/store/limits"
)

func TestNoteFile(t *testing.T) {
	s := &Stack{live: map[string]service{"db": {}, "web": {}}}
	ledger{s}.noteFile("a", []string{"db"})
	ledger{s}.noteFile("a", []string{"web"})
	ledger{s}.noteFile("b", []string{"web"})
	if got, want := fmt.Sprint(s.Files), "[{a [db]} {b [web]}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	for build := range 100 {
		ledger{s}.noteFile(fmt.Sprint(build), []string{"db", "web"})
	}
	if len(s.Files) != limits.StackReleases || s.Files[len(s.Files)-1].Path != "99" {
		t.Errorf("after deploys from many directories: %v", s.Files)
	}
}

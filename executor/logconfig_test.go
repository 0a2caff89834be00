// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"fmt"
	"testing"

	"github.com/docker/docker/api/types/container"
)

func TestLogAttributes(t *testing.T) {
	s := Snapshot{
		ID: "0123456789abcdef", Name: "lg", Image: "bb:1",
		Config:     &container.Config{Labels: map[string]string{"a": "b", "c": "d e", "x": "y"}, Env: []string{"X=y", "Z=1", "EMPTY"}},
		HostConfig: &container.HostConfig{LogConfig: container.LogConfig{Type: "json-file", Config: map[string]string{"labels": "a,c", "env-regex": "^X", "tag": "{{.Name}}/{{.ImageName}}/{{.ID}}"}}},
	}
	if got, want := fmt.Sprint(s.LogAttributes()), "map[X:y a:b c:d e tag:lg/bb:1/0123456789ab]"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	s.HostConfig = &container.HostConfig{}
	if got := s.LogAttributes(); len(got) > 0 {
		t.Errorf("without options: %q", got)
	}
}

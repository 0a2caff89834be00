// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"fmt"
	"strings"
	"testing"
)

func TestSingleReplicaIsAdvisedToStartFirst(t *testing.T) {
	f := newFixture(t)
	for i, c := range []struct {
		profile, container, service string
		warned                      bool
	}{
		{profile: "automatic", warned: true},
		{profile: "manual", service: `,"Mode":{"Replicated":{"Replicas":1}}`, warned: true},
		{profile: "gate", service: `,"UpdateConfig":{"FailureAction":"rollback"}`, warned: true},
		{profile: "docker"},
		{profile: "gate", service: `,"UpdateConfig":{"Order":"start-first"}`},
		{profile: "gate", service: `,"UpdateConfig":{"Order":"stop-first"}`},
		{profile: "gate", service: `,"Mode":{"Replicated":{"Replicas":2}}`},
		{profile: "gate", service: `,"Mode":{"Global":{}}`},
		{profile: "gate", service: `,"Labels":{"satl.update.canaries":"1"}`},
		{profile: "gate", container: `,"Mounts":[{"Type":"volume","Source":"data","Target":"/data"}]`},
	} {
		_, warnings := f.create(t, fmt.Sprintf(`{"Name":"web%d","TaskTemplate":{"ContainerSpec":{"Image":"bb:1",`+
			`"Labels":{"satl.health.http":"/","satl.health.http.port":"80","satl.health.profile":%q}%s}}%s}`, i, c.profile, c.container, c.service))
		if strings.Contains(fmt.Sprint(warnings), "start the new task first") != c.warned {
			t.Errorf("%+v: warnings %q", c, warnings)
		}
	}
}

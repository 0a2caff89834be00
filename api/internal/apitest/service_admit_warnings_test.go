// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/swarm"

	engine "satld/api"
)

// TestWarningsAreReturnedAndLogged checks create and update.
func TestWarningsAreReturnedAndLogged(t *testing.T) {
	var logged bytes.Buffer
	f := newFixture(t, func(c *engine.Config) { c.Logger = slog.New(slog.NewTextHandler(&logged, nil)) })
	const spec = `{"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"bb:1"},"RestartPolicy":{"MaxAttempts":3,"Delay":10000000000,"Window":10000000000}}}`
	const says = "restart window 10s is not longer than max attempts x delay (3 x 10s)"
	_, warnings := f.create(t, spec)
	if len(warnings) != 1 || !strings.Contains(warnings[0], says) || strings.Count(logged.String(), says) != 1 {
		t.Errorf("create: %q, log %s", warnings, &logged)
	}
	resp := into[swarm.ServiceUpdateResponse](t, f.must(t, 200, "POST", "/services/web/update?version=1", spec))
	if len(resp.Warnings) != 1 || !strings.Contains(resp.Warnings[0], says) || strings.Count(logged.String(), says) != 2 {
		t.Errorf("update: %q, log %s", resp.Warnings, &logged)
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/dockerlabel"
)

func TestAnonymousVolumes(t *testing.T) {
	spec := specOf(t, inContainer(`"Mounts":[{"Type":"volume","Target":"/cache"},{"Type":"volume","Source":"db","Target":"/db/"}]`))
	spec.Labels = map[string]string{dockerlabel.Stack: "shop"}
	ofImage := map[string]struct{}{"/db": {}, "data": {}}
	if got := anonymousVolumeWarnings(spec, ofImage); got != nil {
		t.Errorf("warnings for a service that keeps its volumes: %s", got)
	}
	spec.UpdateConfig = &swarm.UpdateConfig{Order: swarm.UpdateOrderStartFirst}
	got := fmt.Sprint(anonymousVolumeWarnings(spec, ofImage))
	if !strings.Contains(got, "the files in /cache, /data:") {
		t.Errorf("warnings: %s", got)
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"
	"strings"
	"testing"
)

func TestAnonymousVolumes(t *testing.T) {
	spec := specOf(t, inContainer(`"Mounts":[{"Type":"volume","Target":"/cache"},{"Type":"volume","Source":"db","Target":"/db/"}]`))
	spec.Labels = map[string]string{stackLabel: "shop"}
	got := fmt.Sprint(anonymousVolumeWarnings(spec, map[string]struct{}{"/db": {}, "data": {}}))
	if !strings.Contains(got, "the files in /cache, /data:") {
		t.Errorf("warnings: %s", got)
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"strings"
	"testing"

	composetypes "github.com/docker/cli/cli/compose/types"
)

func TestMountedVolumes(t *testing.T) {
	db := composetypes.ServiceConfig{Name: "db"}
	for _, key := range []string{"data", "slots", "each", "lent"} {
		db.Volumes = append(db.Volumes, composetypes.ServiceVolumeConfig{Type: "volume", Source: key})
	}
	volumes := MountedVolumes("shop", &composetypes.Config{Services: composetypes.Services{db}, Volumes: map[string]composetypes.VolumeConfig{
		"data": {}, "dumps": {}, "slots": {Name: "db-{{.Task.Slot}}"}, "archive": {Name: "db-2025"}, "each": {Name: "{{.Service.Name}}-logs"},
		"lent": {Name: "lent", External: composetypes.External{External: true}},
	}})
	for name, want := range map[string]bool{
		"shop_data": true, "db-12": true, "db-" + strings.Repeat("n", 25): true, "shop_db-logs": true,
		"shop_dumps": false, "db-2025": false, "db-1-copy": false, "db-old": false, "shop_backup-logs": false, "lent": false,
	} {
		if got := declaresAsOwn("shop", volumes, name); got != want {
			t.Errorf("%s is deleted: %v", name, got)
		}
	}
}

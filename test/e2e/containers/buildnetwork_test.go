// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"path/filepath"
	"strings"
	"testing"

	"satld/test/e2e/internal/harness"
)

// The steps of a build reach the containers of its network, also if another network has the same names.
func TestBuildNetwork(t *testing.T) {
	harness.Parallel(t)
	d, dir := harness.Loaded(t), t.TempDir()
	networks := []string{"shop_default", "blog_default"}
	for _, name := range networks {
		d.Docker("network", "create", name)
		d.Docker("run", "-d", "--name", "in-"+name, "--network", name, "--network-alias", "db", "app:1")
	}
	harness.WriteFile(t, filepath.Join(dir, "Dockerfile"), "FROM app:1\nRUN for i in $(seq 10); do ping -c 1 db || exit; done\n")
	for _, name := range networks {
		addr := d.Docker("inspect", "-f", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", "in-"+name)
		if out := d.Docker("build", "--network", name, dir); strings.Count(out, "bytes from "+addr+":") != 10 {
			t.Errorf("db in %s is %s:\n%s", name, addr, out)
		}
		d.Docker("rm", "-f", "in-"+name)
		d.Docker("network", "rm", name)
	}
	d.Docker("network", "create", "-d", "overlay", "--attachable", "wide")
	d.Refused("overlay network wide is not supported", "build", "--network", "wide", dir)
	d.Refused("network missing not found", "build", "--network", "missing", dir)
	d.Refused("network of a container is not supported", "build", "--network", "container:x", dir)
}

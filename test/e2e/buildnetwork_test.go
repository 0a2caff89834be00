// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"path/filepath"
	"strings"
	"testing"
)

// The steps of a build reach the containers of its network, also if another network has the same names.
func TestBuildNetwork(t *testing.T) {
	t.Parallel()
	d, dir := loaded(t), t.TempDir()
	networks := []string{"shop_default", "blog_default"}
	for _, name := range networks {
		d.docker("network", "create", name)
		d.docker("run", "-d", "--name", "in-"+name, "--network", name, "--network-alias", "db", "app:1")
	}
	writeFile(t, filepath.Join(dir, "Dockerfile"), "FROM app:1\nRUN for i in $(seq 10); do ping -c 1 db || exit; done\n")
	for _, name := range networks {
		addr := d.docker("inspect", "-f", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", "in-"+name)
		if out := d.docker("build", "--network", name, dir); strings.Count(out, "bytes from "+addr+":") != 10 {
			t.Errorf("db in %s is %s:\n%s", name, addr, out)
		}
		d.docker("rm", "-f", "in-"+name)
		d.docker("network", "rm", name)
	}
	d.docker("network", "create", "-d", "overlay", "--attachable", "wide")
	d.refused("overlay network wide is not supported", "build", "--network", "wide", dir)
	d.refused("network missing not found", "build", "--network", "missing", dir)
	d.refused("network of a container is not supported", "build", "--network", "container:x", dir)
}

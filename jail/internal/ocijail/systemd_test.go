// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"satld/jail/internal/oci"
)

func TestSystemdIsRefused(t *testing.T) {
	root := t.TempDir()
	for name, target := range map[string]string{"init": "/lib/systemd/systemd", "tiny": "/bin/busybox"} {
		if err := os.Symlink(target, filepath.Join(root, name)); err != nil {
			t.Fatal(err)
		}
	}
	for line, refused := range map[string]bool{
		"/init": true, "systemd --system": true, "/lib/systemd/systemd": true,
		"/init --version": false, "/tiny": false, "/lib/systemd/systemd-socket-proxyd": false,
	} {
		err := checkJailSupports(oci.Spec{OS: "linux", Rootfs: root, Args: strings.Fields(line)})
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "systemd needs") {
			t.Errorf("%s: got %v, want a refusal: %t", line, err, refused)
		}
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"os"
	"path/filepath"
)

// Apps is a daemon with a listener for load balancers.
type Apps struct {
	*Daemon
	Addr string
}

// Deploy deploys a stack from the text of a compose file.
func (d *Apps) Deploy(stack, text string) {
	d.T.Helper()
	file := filepath.Join(d.Dir, stack+".yml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		d.T.Fatal(err)
	}
	d.Docker("stack", "deploy", "--detach=true", "--resolve-image", "never", "-c", file, stack)
}

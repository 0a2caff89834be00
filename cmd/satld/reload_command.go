// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"fmt"
	"io"
)

// reloadCommand is `satld reload`. Unlike a signal, it learns the result.
func reloadCommand(cfg Config, stdout, _ io.Writer) error {
	if err := ping(cfg.Socket); err != nil {
		return fmt.Errorf("%w. If you have changed its socket, restart it", err)
	}
	if err := post(cfg.Socket, "/satl/v1/reload"); err != nil {
		return fmt.Errorf("the configuration is not fully applied: %w", err)
	}
	fmt.Fprintln(stdout, "configuration is applied")
	return nil
}

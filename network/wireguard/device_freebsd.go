// SPDX-License-Identifier: BSD-2-Clause

package wireguard

import (
	"errors"

	"satld/internal/host/bsdsys"
)

func newDevices(cfg Config) devices { return newToolDevices(cfg.Underlay, bsdsys.Host.Interface) }

// Process returns an error: FreeBSD's kernel has WireGuard.
func Process([]string) error { return errors.New("wireguard: only for Linux") }

// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"net"

	"satld/internal/host/bsdsys"
)

func findInterface(name string) (*net.Interface, error) { return net.InterfaceByName(name) }

func sendFrames(link *net.Interface, frames ...[]byte) error {
	return bsdsys.SendFrames(link.Name, frames...)
}

// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"net"

	"satld/internal/bsdsys"
)

func findInterface(name string) (*net.Interface, error) { return net.InterfaceByName(name) }

func sendFrame(link *net.Interface, frame []byte) error { return bsdsys.SendFrame(link.Name, frame) }

// SPDX-License-Identifier: BSD-2-Clause

package pf

import "satld/internal/host/bsdsys"

// killStates kills states through /dev/pf, which takes some microseconds for each. It
// returns how many existed.
func killStates(ids []uint64, creators []uint32) (killed int, err error) {
	for i, id := range ids {
		reply, err := bsdsys.KillStates(killRequest(id, creators[i]))
		if err != nil {
			return killed, err
		}
		if killedBy(reply) > 0 {
			killed++
		}
	}
	return killed, nil
}

func exportStates() ([]byte, error) { return bsdsys.ExportStates(exportVersion) }

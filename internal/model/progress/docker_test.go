// SPDX-License-Identifier: BSD-2-Clause

package progress

import "github.com/docker/docker/api/types/swarm"

// seen is a Sight as a client gets it from the API, so tests cover the decoding too.
type seen struct {
	Sight
	Before  *swarm.Service
	Service swarm.Service
	Tasks   []swarm.Task
}

func (s seen) decoded() Sight {
	out, decoded := s.Sight, SightOf(s.Before, s.Service)
	out.Service, out.Existed, out.Before, out.Tasks = decoded.Service, decoded.Existed, decoded.Before, DecodeTasks(s.Tasks...)
	return out
}

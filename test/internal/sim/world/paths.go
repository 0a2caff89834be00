// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"context"
	"slices"

	"satld/internal/model/datapath"
	"satld/network"
	"satld/test/internal/schedule"
)

// cutData plays schedule.CutData.
func (w *world) cutData(m *machine, step schedule.Step) {
	var repairs []func()
	for _, o := range w.machines {
		if step.Peer == 0 || o == w.machineOf(schedule.Step{Node: step.Peer}) {
			repairs = append(repairs, w.paths.Cut(m.addr, o.addr))
		}
	}
	w.lasts(step, func() {
		for _, repair := range repairs {
			repair()
		}
	})
}

// carries reports whether the packets of overlay networks pass between two machines.
func (m *machine) carries(o *machine) bool {
	return m.reaches(o) && m.w.paths.Linked(m.addr, o.addr)
}

func (f fakeNetworks) PathKind(id string) (datapath.Kind, bool) {
	n, _ := f.Get(id)
	return datapath.Kind{Port: 4789, MTU: 1450}, n.VNI != 0
}

// Probe gets the answers of the machines and containers that have the addresses.
func (f fakeNetworks) Probe(ctx context.Context, id string, probes []datapath.Probe) (answered []datapath.Probe, err error) {
	err = f.d.act(func(m *machine) error {
		answered = slices.DeleteFunc(slices.Clone(probes), func(p datapath.Probe) bool {
			return !slices.ContainsFunc(m.w.machines, func(o *machine) bool {
				has := o.networks[id].Gateway == p.Addr
				for _, lease := range o.leases {
					has = has || slices.ContainsFunc(lease, func(a network.Attachment) bool { return a.Addr.Addr() == p.Addr })
				}
				return has && m.carries(o)
			})
		})
		return nil
	})
	if len(answered) < len(probes) {
		<-ctx.Done()
	}
	return answered, err
}

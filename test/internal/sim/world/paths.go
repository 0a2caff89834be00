// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"context"
	"slices"
	"time"

	"satld/internal/datapath"
	"satld/internal/loop"
	"satld/network"
	"satld/test/internal/memnet"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// pathDetection is how long a node may send traffic over a broken data path.
const pathDetection = 15 * time.Second

// paths are the data paths between machines. Packets pass only if the link does too.
type paths struct {
	cuts    *memnet.Network
	cut     map[[2]*machine]time.Time // when each last was
	blocked map[route]time.Time       // since when a machine could know that its pool has a process behind a cut
}

type route struct {
	from *machine
	to   *process
}

func newPaths() paths {
	return paths{memnet.New(0, 0), map[[2]*machine]time.Time{}, map[route]time.Time{}}
}

// cutData plays schedule.CutData.
func (w *world) cutData(m *machine, step schedule.Step) {
	var repairs []func()
	for _, o := range w.machines {
		if step.Peer == 0 || o == w.machineOf(schedule.Step{Node: step.Peer}) {
			repairs = append(repairs, w.paths.cuts.Cut(m.addr, o.addr))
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
	return m.reaches(o) && m.w.paths.cuts.Linked(m.addr, o.addr)
}

// separated returns when the link or the data path between two machines was last cut.
func (m *machine) separated(o *machine) time.Time {
	return loop.Later(m.apart[o], m.w.paths.cut[[2]*machine{m, o}])
}

// observePaths records which data paths are cut, and which processes behind them get traffic.
func (w *world) observePaths() {
	blocked := make(map[route]time.Time)
	for _, m := range w.machines {
		for _, o := range w.machines {
			if w.paths.cuts.Linked(m.addr, o.addr) {
				continue
			}
			w.paths.cut[[2]*machine{m, o}] = time.Now()
			if !m.inTouch(o, reconnection) || within(reconnection, m.unled) || within(reconnection, o.unled) {
				continue
			}
			for _, p := range o.processes {
				if r := (route{m, p}); p.healthy() && slices.Contains(m.pool(p.service.name), p) {
					if blocked[r] = w.paths.blocked[r]; blocked[r].IsZero() {
						blocked[r] = time.Now()
					}
				}
			}
		}
	}
	w.paths.blocked = blocked
}

// checkPath judges a process in a machine's pool, while good is available. That can only take its traffic
// if it is in the same networks.
func (m *machine) checkPath(p, good *process) {
	since, blocked := m.w.paths.blocked[route{m, p}]
	if blocked && !within(pathDetection, since) && p.revision[schedule.Network] == good.revision[schedule.Network] &&
		p.revision[schedule.Port] == good.revision[schedule.Port] && slices.Contains(m.pool(good.service.name), good) {
		m.w.broken(sim.Request, "%v routes to %v over a broken data path, although %v is healthy", m.name, p, good)
	}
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

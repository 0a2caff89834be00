// SPDX-License-Identifier: BSD-2-Clause

package fakefreebsd

import (
	"bytes"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"satld/test/fakefreebsd/world"
)

// Call is one call of a tool: its command line, its input (pfctl -f -) and its
// exit code, which is world.Running if it has not ended or was replaced by the
// command it runs.
type Call = world.Call

// Fault makes calls of a tool misbehave. Fail and Hang add the usual ones.
type Fault = world.Fault

// Run calls a tool as an operator: faults do not apply, and the call is not
// logged.
func (f *Fake) Run(tool string, args ...string) (stdout string, err error) {
	cmd := exec.Command(filepath.Join(f.Bin, tool), args...)
	cmd.Env = append(f.Env(), world.OperatorEnv+"=1")
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("%s %s: %w: %s", tool, strings.Join(args, " "), err, strings.TrimSpace(errs.String()))
	}
	return out.String(), nil
}

// World returns a copy of the host's state.
func (f *Fake) World() *world.World {
	f.t.Helper()
	w, err := world.Read(f.state)
	if err != nil {
		f.t.Fatal(err)
	}
	return w
}

// Change modifies the host's state directly, for changes that no tool makes.
func (f *Fake) Change(change func(*world.World)) {
	f.t.Helper()
	err := world.Update(f.state, func(w *world.World) error {
		change(w)
		return nil
	})
	if err != nil {
		f.t.Fatal(err)
	}
}

// Calls returns the logged calls in the order in which they began.
func (f *Fake) Calls() []Call {
	f.t.Helper()
	calls, err := world.Calls(f.state)
	if err != nil {
		f.t.Fatal(err)
	}
	return calls
}

// CallsOf returns the command lines that contain match.
func (f *Fake) CallsOf(match string) (lines []string) {
	f.t.Helper()
	for _, c := range f.Calls() {
		if line := c.String(); strings.Contains(line, match) {
			lines = append(lines, line)
		}
	}
	return lines
}

// Add adds a fault. The first fault that matches a call applies.
func (f *Fake) Add(fault Fault) {
	f.t.Helper()
	f.Change(func(w *world.World) { w.Faults = append(w.Faults, &fault) })
}

// Fail makes the next calls whose command line contains match exit 1 without
// doing anything. If times is 0, all calls fail until Clear.
func (f *Fake) Fail(match string, times int) {
	f.t.Helper()
	f.Add(Fault{Match: match, Times: times, Fail: true})
}

// Hang delays matching calls by d before they do their work.
func (f *Fake) Hang(match string, times int, d time.Duration) {
	f.t.Helper()
	f.Add(Fault{Match: match, Times: times, Hang: d})
}

// Clear removes all faults and returns how many calls each one hit.
func (f *Fake) Clear() (hits []int) {
	f.t.Helper()
	f.Change(func(w *world.World) {
		for _, fault := range w.Faults {
			hits = append(hits, fault.Hits)
		}
		w.Faults = nil
	})
	return hits
}

// Knobs changes the settings in which hosts differ.
func (f *Fake) Knobs(change func(*world.Knobs)) {
	f.t.Helper()
	f.Change(func(w *world.World) { change(&w.Knobs) })
}

// Dying keeps every jail that is removed from now on dying for d; if d is
// negative, until Bury.
func (f *Fake) Dying(d time.Duration) {
	f.t.Helper()
	f.Knobs(func(k *world.Knobs) { k.Dying = d })
}

// Bury ends all dying jails.
func (f *Fake) Bury() {
	f.t.Helper()
	f.Change(func(w *world.World) {
		for _, j := range w.Jails {
			if j.Dying {
				j.GoneAt = time.Unix(1, 0) // the next call of a tool by satld removes it
			}
		}
	})
}

// Sysctl sets an OID, even a read-only tunable.
func (f *Fake) Sysctl(oid, value string) {
	f.t.Helper()
	f.Change(func(w *world.World) { w.Sysctls[oid] = value })
}

// Pool creates a ZFS pool. Create datasets in it with Run.
func (f *Fake) Pool(name string) {
	f.t.Helper()
	f.Change(func(w *world.World) { w.Datasets = append(w.Datasets, &world.Dataset{Name: name}) })
}

// BootFromZFS creates the pool zroot, with the root file system in a boot environment.
func (f *Fake) BootFromZFS() {
	f.t.Helper()
	f.Pool("zroot")
	f.Knobs(func(k *world.Knobs) { k.RootDataset = "zroot/ROOT/default" })
}

// Datasets returns the names of all file systems and snapshots.
func (f *Fake) Datasets() (names []string) {
	f.t.Helper()
	for _, d := range f.World().Datasets {
		names = append(names, d.Name)
	}
	return names
}

// Jails returns the names of the live and of the dying jails.
func (f *Fake) Jails() (live, dying []string) {
	f.t.Helper()
	for _, j := range f.World().Jails {
		switch {
		case !j.Dying:
			live = append(live, j.Name)
		case j.GoneAt.IsZero() || j.GoneAt.After(time.Now()):
			dying = append(dying, j.Name)
		}
	}
	return live, dying
}

// Leftovers returns the jails, mounts, interfaces, anchors, limits and rulesets that a
// cleaned-up host must not have.
func (f *Fake) Leftovers() (left []string) {
	f.t.Helper()
	add := func(kind string, names ...string) {
		for _, name := range names {
			left = append(left, kind+" "+name)
		}
	}
	w := f.World()
	live, dying := f.Jails()
	add("jail", live...)
	add("dying jail", dying...)
	for _, m := range w.Mounts {
		if m.Type != "zfs" {
			add("mount", m.On)
		}
	}
	for _, l := range w.Links {
		if !slices.Contains([]string{"vtnet0", "lo0"}, l.Name) {
			add("interface", l.Name)
		}
	}
	add("anchor", w.PF.AnchorNames()...)
	add("limit", w.Rctl...)
	for set := range w.Rulesets {
		if standardRulesets()[set] == nil {
			add("devfs ruleset", strconv.Itoa(set))
		}
	}
	return left
}

// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"time"

	"satld/cluster/peers"
	"satld/internal/host/atomicfile"
	"satld/internal/util/loop"
	"satld/internal/util/nested"
)

const (
	// restoreAfter is how long a node that starts waits for a current directory before it uses the saved one.
	// Meanwhile the packet filter keeps the rules of the last daemon.
	restoreAfter = time.Second
	// restoreAfterMove takes its place at a new address. The leader has yet to learn of that, and no lost
	// machine is found without a directory.
	restoreAfterMove = 100 * time.Millisecond
	// The pause after a write is restFactor times as long as its encoding, which grows with the cluster.
	restFactor                = 100
	shortestRest, longestRest = 250 * time.Millisecond, 5 * time.Second
	// savedBoot is the Boot of the reports that stand for the last daemon's verdicts.
	savedBoot = "saved"
)

// savedDirectory is the content of Config.File.
type savedDirectory struct {
	Self  string // a node has another ID in each cluster
	Page  peers.Page
	Index uint64 `json:",omitempty"` // see peers.Part
}

// keepSaved writes the directory after changes, and a last time when ctx is done. The observer never waits for it.
func (t *Exchange) keepSaved(ctx context.Context) {
	items := make(peers.Items)
	for failing := false; ; {
		t.unsaved.await(ctx)
		change, _ := t.unsaved.take()
		if change == nil {
			return
		}
		begun := time.Now()
		items.Apply(change)
		data, err := json.Marshal(savedDirectory{t.Self, t.withVerdicts(items.Page()), t.routesIndex()})
		rest := min(max(restFactor*time.Since(begun), shortestRest), longestRest)
		if err == nil {
			err = atomicfile.Write(t.File, data, 0o600)
		}
		if err != nil && !failing {
			// An old file would take the keys of encrypted networks back.
			t.Log.Warn("cannot save the routes to other nodes; retrying", "err", errors.Join(err, os.RemoveAll(t.File)))
		}
		if failing = err != nil; loop.Sleep(ctx, rest) && failing {
			t.unsaved.add(peers.Items{})
		}
	}
}

// withVerdicts puts what this node has observed in place of what the manager has forwarded. So the next
// daemon begins with the same pools, and its first polls show which tasks have ended since.
func (t *Exchange) withVerdicts(page peers.Page) peers.Page {
	states := make(map[string]map[string]peers.State)
	for _, e := range page.Entries {
		switch id := e.Backend.TaskID; t.Observer.Verdict(id) {
		case "":
		case peers.Fails, peers.Ended:
			nested.Put(states, e.NodeID, id, peers.Out)
		default:
			nested.Put(states, e.NodeID, id, peers.Serving)
		}
	}
	for i, p := range page.Nodes {
		page.Nodes[i].Down = t.Observer.Unreachable(p.ID)
		page.Nodes[i].Forwarded = peers.Report{Boot: savedBoot, Seq: 1, Tasks: states[p.ID]}
	}
	return page
}

// restore makes the observer begin with the saved directory if no current one arrives, and reports whether
// it did. A manager does not pass that on to workers, which may know more.
func (t *Exchange) restore(ctx context.Context) bool {
	saved := t.saved
	if saved == nil {
		return false
	}
	t.saved = nil
	wait := restoreAfter
	switch {
	case t.Promoted:
		// Its first directory has no reports, so every RUNNING task would get traffic until its node answers a poll.
		wait = 0
	case t.Moved:
		wait = restoreAfterMove
	}
	bounded, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	t.Observer.Absent = downIn(saved)
	if t.pending.await(bounded) || ctx.Err() != nil {
		return false
	}
	t.Log.Info("no current directory yet: using the saved routes to other nodes")
	current, first, reports := t.Observer.Changes, saved, make(map[string]peers.Report)
	t.Observer.Changes = func(reported map[string]peers.Report) (change peers.Items, changed <-chan struct{}) {
		if saved == nil {
			return current(reported)
		}
		maps.Copy(reports, reported)
		arrived, changed := t.pending.peek()
		if !arrived {
			change, first = first, nil
			return change, changed
		}
		change, changed = current(reports) // the whole directory
		change, saved, reports = change.Replacing(saved), nil, nil
		return change, changed
	}
	return true
}

// downIn returns the IDs of the nodes that are down.
func downIn(items peers.Items) map[string]bool {
	down := make(map[string]bool)
	for k, item := range items {
		if item.Node != nil && item.Node.Down {
			down[k.ID] = true
		}
	}
	return down
}

// loadSaved reads the saved directory. From then on, the node asks only for directories that are not older.
func (t *Exchange) loadSaved() {
	if t.File == "" {
		return
	}
	saved, err := t.readSaved()
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			t.Log.Warn("ignoring the saved routes to other nodes", "file", t.File, "err", err)
		}
		return
	}
	t.received.Store(saved.Index)
	t.saved = saved.Page.Items()
}

func (t *Exchange) readSaved() (saved savedDirectory, err error) {
	data, err := os.ReadFile(t.File)
	if err != nil {
		return saved, err
	}
	if err := json.Unmarshal(data, &saved); err != nil {
		return saved, err
	}
	if saved.Self != t.Self {
		return saved, fmt.Errorf("they are those of node %q", saved.Self)
	}
	return saved, nil
}

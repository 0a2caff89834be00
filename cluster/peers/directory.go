// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"sync"
	"time"

	"satld/internal/loop"
	"satld/network"
	"satld/network/wireguard"
	"satld/traffic"
)

// Entry is a task, or a node itself, with its addresses in overlay networks.
type Entry struct {
	NodeID string // the node that it is on
	Host   string // that node's address, without a port
	// Backend is the one of Task. For a node itself, it has only an ID and
	// addresses. Its JSON name is part of the protocol between nodes.
	Backend traffic.Backend `json:"Member"`
}

// Page is one version of a manager's Directory: the nodes and tasks in its store,
// and the last report of each node.
type Page struct {
	Version string // unique across managers, and across runs of a manager's daemon
	Nodes   []Peer
	Entries []Entry
	// Services have only names and networks, which stay theirs while they have no tasks.
	Services []traffic.Backend
	Keys     wireguard.Cluster // for encrypted networks
	Claims   network.ClusterClaims
}

// Reach says how a node reaches the overlay addresses on other nodes.
type Reach struct {
	Self    string // the node's own ID
	Host    string // its own address, without a port
	Entries []Entry
	Keys    wireguard.Cluster
	Claims  network.ClusterClaims
}

// View returns what the node with the ID self has to observe: the tasks on other
// nodes, and the nodes that have any.
func (p Page) View(self string) View {
	var v View
	runs := make(map[string]bool)
	for _, e := range p.Entries {
		if e.NodeID != self && e.Backend.TaskID != "" {
			v.Tasks = append(v.Tasks, Task{e.NodeID, e.Backend})
			runs[e.NodeID] = true
		}
	}
	for _, peer := range p.Nodes {
		if runs[peer.ID] {
			v.Peers = append(v.Peers, peer)
		}
	}
	return v
}

// Directory is where workers read a manager's nodes and tasks. The manager
// replaces it with Set, and each worker calls Read for the next version.
type Directory struct {
	Boot string // unique to this run of the daemon

	mu     sync.Mutex // one Set at a time
	n      uint64
	latest LatestPage // Version "" before the first Set
}

// DirectoryWait is how long Read waits for a change.
const DirectoryWait = 20 * time.Second

// Set replaces the directory. It sets the page's Version.
func (d *Directory) Set(page Page) {
	d.mu.Lock()
	defer d.mu.Unlock()
	last, _ := d.latest.Get()
	page.Version = last.Version
	if d.n > 0 && reflect.DeepEqual(page, last) {
		return
	}
	d.n++
	page.Version = fmt.Sprintf("%s/%d", d.Boot, d.n)
	d.latest.Set(page)
}

// Read returns the directory as soon as its version is not the known one, or
// unchanged after DirectoryWait. A caller that has no version yet passes "".
func (d *Directory) Read(ctx context.Context, known string) (Page, error) {
	limit := time.NewTimer(DirectoryWait)
	defer limit.Stop()
	for {
		page, changed := d.latest.Get()
		if page.Version != "" && page.Version != known {
			return page, nil
		}
		select {
		case <-changed:
		case <-limit.C:
			return page, nil
		case <-ctx.Done():
			return Page{}, ctx.Err()
		}
	}
}

// LatestPage holds the newest page. It is safe for concurrent use.
type LatestPage struct {
	mu      sync.Mutex
	page    Page
	changed loop.Signal
}

// Set replaces the page.
func (l *LatestPage) Set(p Page) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.page = p
	l.changed.Notify()
}

// Get returns the page, and a channel that is closed at the next Set.
func (l *LatestPage) Get() (Page, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.page, l.changed.Next()
}

// DirectoryReader follows the directory of any manager that answers.
type DirectoryReader struct {
	// Ask calls Directory.Read on any manager.
	Ask func(ctx context.Context, known string) (Page, error)
	// OnPage is called with the whole directory at each change.
	OnPage func(page Page)
	Log    *slog.Logger
}

// readRetry is the wait after a manager did not answer.
const readRetry = 500 * time.Millisecond

// Run follows the directory until ctx is done. While no manager answers, the last
// page remains valid.
func (r *DirectoryReader) Run(ctx context.Context) error {
	version := ""
	for ctx.Err() == nil {
		bounded, cancel := context.WithTimeout(ctx, DirectoryWait+5*time.Second)
		page, err := r.Ask(bounded, version)
		cancel()
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			r.Log.Debug("cannot read the directory of a manager", "err", err)
			loop.Sleep(ctx, readRetry)
		case page.Version != version:
			version = page.Version
			r.OnPage(page)
		}
	}
	return nil
}

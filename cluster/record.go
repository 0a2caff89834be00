// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/host/atomicfile"
	"satld/internal/host/hostaddr"
)

// recordFile is the file with this node's clusterRecord.
type recordFile struct {
	file string

	mu   sync.Mutex
	data clusterRecord
}

// clusterRecord is what a node stores about its cluster beside its certificates, mainly which
// managers to contact after a restart.
type clusterRecord struct {
	// Advertise is the address to advertise that was given at the join or init, if any.
	Advertise string `json:"advertise,omitempty"`
	// Interface is set if Advertise was given as the name of an interface, whose address the node then follows.
	Interface string `json:"interface,omitempty"`
	// Address is the address that the node has advertised last.
	Address string `json:"address,omitempty"`
	// Location is where the machine had that address.
	hostaddr.Location
	// Peers are the hosts of some other nodes, on a manager.
	Peers []string `json:"peers,omitempty"`
	// Listen is the address to listen on that was given at the join or init, if any.
	Listen string `json:"listen,omitempty"`
	// DataPath is this node's address for the traffic of overlay networks, if it has one of its
	// own.
	DataPath string `json:"dataPath,omitempty"`
	// Left means that the node left a cluster on purpose: a missing store is then no error.
	Left bool `json:"left,omitempty"`
	// Inactive means that the node is in no cluster until the next join or init. The store that
	// it has meanwhile holds only networks of this node.
	Inactive bool `json:"inactive,omitempty"`
	// Chosen means that an operator put the node into this cluster, with a join or init. Without
	// it, the node created the cluster at its first start.
	Chosen bool `json:"chosen,omitempty"`
	// Seed is for a cluster that this node is yet to create.
	Seed clusterSeed `json:"seed,omitzero"`
	// Restored means that the state comes from a backup.
	Restored bool `json:"restored,omitempty"`
	// Managers are the other managers. There are none in a cluster of one node.
	Managers []managerRecord `json:"managers,omitempty"`
}

// peerHosts returns the hosts that the node must reach: the other managers or, for the only one, its workers.
func (r clusterRecord) peerHosts() (hosts []string) {
	if len(r.Managers) == 0 {
		return r.Peers
	}
	for _, m := range r.Managers {
		hosts = append(hosts, hostOf(m.Addr))
	}
	return hosts
}

// settled reports whether other nodes know this one at its recorded address.
func (r clusterRecord) settled() bool { return r.Address != "" && len(r.peerHosts()) > 0 }

type managerRecord struct {
	ID   string `json:"id,omitempty"`
	Addr string `json:"addr"`
}

func recordPath(stateDir string) string { return filepath.Join(stateDir, "cluster.json") }

func openRecord(stateDir string) (*recordFile, error) {
	data, err := readRecord(recordPath(stateDir))
	return &recordFile{file: recordPath(stateDir), data: data}, err
}

// readRecord reads a record. It returns an empty one if the file does not exist.
func readRecord(file string) (m clusterRecord, err error) {
	b, err := os.ReadFile(file)
	if errors.Is(err, os.ErrNotExist) {
		return m, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &m)
	}
	if err != nil {
		return m, fmt.Errorf("read cluster record %s: %w; restore the file from a copy", file, err)
	}
	return m, nil
}

func (r *recordFile) get() clusterRecord {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.data
}

// set replaces the record.
func (r *recordFile) set(next clusterRecord) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.write(next)
}

// write replaces the record. The caller holds the lock.
func (r *recordFile) write(next clusterRecord) error {
	if err := writeRecord(r.file, next); err != nil {
		return err
	}
	r.data = next
	return nil
}

func (r *recordFile) managers() []api.Peer {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := make([]api.Peer, 0, len(r.data.Managers))
	for _, m := range r.data.Managers {
		out = append(out, api.Peer{NodeID: m.ID, Addr: m.Addr})
	}
	return out
}

// setManagers records the managers if they changed.
func (r *recordFile) setManagers(peers []api.Peer) error {
	var list []managerRecord
	for _, p := range peers {
		list = append(list, managerRecord{ID: p.NodeID, Addr: p.Addr})
	}
	slices.SortFunc(list, func(a, b managerRecord) int { return cmp.Or(cmp.Compare(a.Addr, b.Addr), cmp.Compare(a.ID, b.ID)) })
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.Equal(list, r.data.Managers) {
		return nil
	}
	next := r.data
	next.Managers = list
	return r.write(next)
}

// setAddress records the node's addresses and peers if they changed. A node on its own needs neither.
func (r *recordFile) setAddress(addr string, at hostaddr.Location, peers []string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	alone := len(r.data.peerHosts()) == 0
	same := addr == r.data.Address && at.Equal(r.data.Location)
	if slices.Equal(peers, r.data.Peers) && (alone || same) {
		return nil
	}
	next := r.data
	next.Address, next.Location, next.Peers = addr, at, peers
	return r.write(next)
}

// writeRecord returns when the record is on disk. finishChange uses it to decide which state
// to remove.
func writeRecord(file string, m clusterRecord) error {
	b, err := json.MarshalIndent(m, "", "\t")
	if err != nil {
		return err
	}
	return atomicfile.WriteDurably(file, append(b, '\n'), 0o600)
}

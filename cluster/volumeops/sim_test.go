// SPDX-License-Identifier: BSD-2-Clause

package volumeops

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster"
	"satld/image"
	"satld/internal/model/volumeapi"
	"satld/volume"
)

const (
	stopTime  = 300 * time.Millisecond
	startTime = 200 * time.Millisecond
	copyRate  = 1000 // bytes a second; the task writes 400
)

var errLost = errors.New("connection lost")

// sim simulates a cluster with nodes n1, n2 and n3, and a service db with one task. The task runs on n1
// and writes consecutive numbers to volume data there.
type sim struct {
	store *store.MemoryStore
	step  func(name string) error // called at each call of the operator; may be nil

	mu      sync.Mutex
	nodes   map[string]*simNode
	holds   map[string]cluster.VolumeHold
	moves   map[string]bool // begun on the leader
	dead    bool            // the leader
	written uint32          // numbers acknowledged by the task
	tasks   int
}

// simNode has the volumes of a node.
type simNode struct {
	*sim
	id       string
	volumes  map[string]*simVolume
	incoming map[string]*simVolume  // by move
	extra    []volumeapi.VolumeUser // containers of `docker run`
}

type simVolume struct {
	data     []byte
	snapshot []byte
	departs  string // the move for which it is reserved
	task     string // that has it mounted
	passes   []int  // lengths of the data after each pass
	prepared int    // rollbacks that are prepared
	name     string // while it arrives
}

// simulate calls f with a running cluster, in virtual time.
func simulate(t *testing.T, f func(t *testing.T, s *sim, o *Operator)) {
	synctest.Test(t, func(t *testing.T) {
		s := &sim{store: store.NewMemoryStore(nil), nodes: map[string]*simNode{}, holds: map[string]cluster.VolumeHold{}, moves: map[string]bool{}}
		defer s.store.Close()
		s.update(func(tx store.Tx) error {
			svc := &api.Service{ID: "db", Spec: api.ServiceSpec{Annotations: api.Annotations{Name: "db"}, Mode: &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: 1}}}}
			svc.Spec.Task.Runtime = &api.TaskSpec_Container{Container: &api.ContainerSpec{
				Image: "db:1", PullOptions: &api.ContainerSpec_PullOptions{RegistryAuth: "secret"},
			}}
			err := store.CreateService(tx, svc)
			for _, id := range []string{"n1", "n2", "n3"} {
				s.nodes[id] = &simNode{sim: s, id: id, volumes: map[string]*simVolume{}, incoming: map[string]*simVolume{}}
				err = errors.Join(err, store.CreateNode(tx, &api.Node{
					ID: id, Status: api.NodeStatus{State: api.NodeStatus_UNKNOWN}, Description: &api.NodeDescription{Hostname: "host-" + id},
				}))
			}
			return err
		})
		s.nodes["n1"].volumes["data"] = &simVolume{snapshot: binary.BigEndian.AppendUint32(nil, 0)}
		ctx, cancel := context.WithCancel(t.Context())
		defer time.Sleep(time.Minute) // until all goroutines have ended
		defer cancel()
		s.startTask("n1")
		go s.write(ctx)
		time.Sleep(20 * time.Second)
		f(t, s, &Operator{Cluster: s})
	})
}

func (s *sim) update(f func(store.Tx) error) {
	if err := s.store.Update(f); err != nil {
		panic(err)
	}
}

// write is the task's process: it writes a number every 10 ms while it has the volume.
func (s *sim) write(ctx context.Context) {
	for ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
		s.mu.Lock()
		for _, n := range s.nodes {
			if v := n.volumes["data"]; v != nil && v.task != "" {
				v.data = binary.BigEndian.AppendUint32(v.data, s.written)
				s.written++
			}
		}
		s.mu.Unlock()
	}
}

// startTask starts the next task on a node.
func (s *sim) startTask(nodeID string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tasks++
	id := fmt.Sprint("task", s.tasks)
	for _, v := range s.nodes[nodeID].volumes {
		v.task = id
	}
	s.update(func(tx store.Tx) error {
		return store.CreateTask(tx, &api.Task{
			ID: id, ServiceID: "db", Slot: 1, NodeID: nodeID, DesiredState: api.TaskStateRunning, Status: api.TaskStatus{State: api.TaskStateRunning},
		})
	})
}

// at calls step and returns its error, or errLost if the leader is dead.
func (s *sim) at(name string) error {
	var err error
	if s.step != nil {
		err = s.step(name)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.dead {
		return errLost
	}
	return err
}

// Store implements Cluster.
func (s *sim) Store() *store.MemoryStore { return s.store }

// Leader implements Cluster.
func (s *sim) Leader() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.dead
}

// NodeClient implements Cluster. Each request has a connection of its own.
func (s *sim) NodeClient(nodeID string) (*http.Client, error) {
	n := s.nodes[nodeID]
	return &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		l := &oneConn{conns: make(chan net.Conn, 1)}
		l.conns <- far
		server := &http.Server{Handler: &Handler{Volumes: n, Users: n.users, Image: n.image}, ConnState: func(_ net.Conn, state http.ConnState) {
			if state == http.StateClosed {
				close(l.conns)
			}
		}}
		go server.Serve(l)
		return near, nil
	}}}, nil
}

// oneConn is a listener that accepts what is in conns.
type oneConn struct{ conns chan net.Conn }

func (l *oneConn) Accept() (net.Conn, error) {
	if c, ok := <-l.conns; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}
func (l *oneConn) Close() error   { return nil }
func (l *oneConn) Addr() net.Addr { return &net.UnixAddr{} }

// BeginMove implements Cluster.
func (s *sim) BeginMove(id string) (func(), error) {
	if err := s.at("begin"); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.moves[id] = true
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.moves, id)
	}, nil
}

// HoldVolume implements Cluster.
func (s *sim) HoldVolume(_ context.Context, h cluster.VolumeHold) error {
	if err := s.at("hold"); err != nil {
		return err
	}
	s.mu.Lock()
	s.holds[h.ID] = h
	v := s.nodes[h.NodeID].volumes[h.Volume]
	id := v.task
	s.mu.Unlock()
	if id != "" {
		s.setTask(id, api.TaskStateRunning)
		go func() {
			time.Sleep(stopTime)
			s.setTask(id, api.TaskStateShutdown)
			s.mu.Lock()
			defer s.mu.Unlock()
			v.task = ""
		}()
	}
	return s.at("after hold")
}

// setTask changes the state of a task that must stop.
func (s *sim) setTask(id string, state api.TaskState) {
	s.update(func(tx store.Tx) error {
		t := store.GetTask(tx, id).Copy()
		t.DesiredState, t.Status.State = api.TaskStateShutdown, state
		return store.UpdateTask(tx, t)
	})
}

// ReleaseVolume implements Cluster.
func (s *sim) ReleaseVolume(_ context.Context, movedTo string, ids ...string) error {
	if err := s.at("release " + movedTo); err != nil {
		return err
	}
	for _, id := range ids {
		if err := s.release(id, movedTo); err != nil {
			return err
		}
	}
	return s.at("after release " + movedTo)
}

func (s *sim) release(id, movedTo string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	h, held := s.holds[id]
	if !held {
		if movedTo != "" && s.nodes[movedTo].volumes["data"] == nil {
			return errdefs.ErrNotFound.WithMessage("no such hold")
		}
		return nil // a repeated call
	}
	delete(s.holds, id)
	to := h.NodeID
	if movedTo != "" {
		to = movedTo
	}
	s.finish(id, movedTo != "")
	if len(s.holds) > 0 { // the task needs all its volumes
		return nil
	}
	go func() {
		for free := false; !free; { // the old task may still be stopping
			time.Sleep(startTime)
			s.mu.Lock()
			free = s.nodes[to].volumes["data"].task == ""
			s.mu.Unlock()
		}
		s.startTask(to)
	}()
	return nil
}

// VolumesOf implements Cluster. Some tasks have not created their last volume yet.
func (s *sim) VolumesOf(*api.Task) []string { return []string{"data", "logs", "later"} }

// finish ends a move on all nodes. The caller holds the lock.
func (s *sim) finish(id string, moved bool) {
	for _, n := range s.nodes {
		if v := n.incoming[id]; v != nil && moved {
			n.volumes[v.name] = v
		}
		delete(n.incoming, id)
		maps.DeleteFunc(n.volumes, func(_ string, v *simVolume) bool { return moved && v.departs == id })
		for _, v := range n.volumes {
			if v.departs == id {
				v.departs = ""
			}
		}
	}
}

// kill ends the leader. The next one ends its holds, and the nodes its moves.
func (s *sim) kill() {
	s.mu.Lock()
	s.dead = true
	s.mu.Unlock()
	go func() {
		time.Sleep(3 * time.Second)
		s.mu.Lock()
		holds, moves := maps.Clone(s.holds), maps.Clone(s.moves)
		s.mu.Unlock()
		for id := range holds {
			if err := s.release(id, ""); err != nil {
				panic(err)
			}
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		for id := range moves {
			s.finish(id, false)
		}
	}()
}

// check waits until the cluster is at rest, and returns the node with the volume. It reports lost
// data and leftovers.
func (s *sim) check(t *testing.T) (on string) {
	t.Helper()
	time.Sleep(time.Minute)
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, n := range s.nodes {
		if len(n.incoming) > 0 && !s.moves[""] {
			s.finishUnknown(n)
		}
		v := n.volumes["data"]
		if v == nil {
			continue
		}
		if on != "" {
			t.Errorf("the volume is on %s and %s", on, id)
		}
		on = id
		if v.departs != "" || v.task == "" || v.prepared != 0 {
			t.Errorf("on %s the volume departs for %q, has task %q and %d prepared rollbacks", id, v.departs, v.task, v.prepared)
		}
		for i := range int(s.written) {
			if len(v.data) < 4*(i+1) || binary.BigEndian.Uint32(v.data[4*i:]) != uint32(i) {
				t.Errorf("number %d of %d is lost", i, s.written)
				break
			}
		}
	}
	if len(s.holds) > 0 || len(s.moves) > 0 && !s.dead {
		t.Errorf("left: holds %v, moves %v", s.holds, s.moves)
	}
	return on
}

// finishUnknown ends the moves that no leader knows, as the nodes do after their reports.
func (s *sim) finishUnknown(n *simNode) {
	for id := range n.incoming {
		if !s.moves[id] || s.dead {
			s.finish(id, false)
		}
	}
}

func (n *simNode) users(name string) []volumeapi.VolumeUser {
	n.mu.Lock()
	defer n.mu.Unlock()
	out := append([]volumeapi.VolumeUser{}, n.extra...)
	if id := n.volumes[name].task; id != "" {
		out = append(out, volumeapi.VolumeUser{ID: "c" + id, Name: "db.1", TaskID: id, Running: true})
	}
	return out
}

// image has the image of the task, with the right credentials.
func (n *simNode) image(_ context.Context, ref, _, auth string) (image.Image, error) {
	if ref != "db:1" || auth != "secret" {
		return image.Image{}, fmt.Errorf("pull image %q with %q: unauthorized", ref, auth)
	}
	return image.Image{}, n.at("image")
}

// with calls f with a volume, unless the step fails.
func (n *simNode) with(step, name string, f func(v *simVolume) error) error {
	if err := n.at(step); err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	v := n.volumes[name]
	if v == nil {
		return errdefs.ErrNotFound.WithMessage("no such volume")
	}
	return f(v)
}

// Get implements Volumes.
func (n *simNode) Get(name string) (volume.Volume, error) {
	return volume.Volume{Name: name}, n.with("get", name, func(*simVolume) error { return nil })
}

// Formats implements Volumes.
func (n *simNode) Formats() []string { return []string{"sim"} }

// PrepareRollback implements Volumes.
func (n *simNode) PrepareRollback(_ context.Context, name, _ string) (release func(), err error) {
	add := func(change int) func(v *simVolume) error {
		return func(v *simVolume) error { v.prepared += change; return nil }
	}
	time.Sleep(10 * time.Second)
	if err := n.with("prepare", name, add(1)); err != nil {
		return nil, err
	}
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		_ = add(-1)(n.volumes[name])
	}, nil
}

// Rollback implements Volumes. It must be prepared, because the task is stopped.
func (n *simNode) Rollback(_ context.Context, name, snapshot string, _ bool) error {
	return n.with("rollback", name, func(v *simVolume) error {
		switch {
		case snapshot != "first":
			return errdefs.ErrNotFound.WithMessage("no such snapshot")
		case v.task != "":
			return errdefs.ErrConflict.WithMessage("the volume is in use")
		case v.prepared == 0:
			return errors.New("the rollback is not prepared")
		}
		v.data = append([]byte{}, v.snapshot...)
		n.written = uint32(len(v.data) / 4)
		return nil
	})
}

// Depart implements Volumes.
func (n *simNode) Depart(_ context.Context, name, moveID string) error {
	return n.with("depart", name, func(v *simVolume) error {
		if v.task != "" {
			return errdefs.ErrConflict.WithMessage("the volume is in use by db.1")
		}
		v.departs = moveID
		return nil
	})
}

// Pass implements Volumes.
func (n *simNode) Pass(_ context.Context, name, _ string, formats []string, received int, w io.Writer) (int64, error) {
	var part []byte
	err := n.with("send", name, func(v *simVolume) error {
		if len(formats) != 1 || formats[0] != "sim" {
			return errdefs.ErrInvalidArgument.WithMessage(fmt.Sprint("formats ", formats))
		}
		if received == 0 {
			v.passes = []int{0}
		}
		v.passes = append(v.passes[:received+1], len(v.data))
		part = append(part, v.data[v.passes[received]:]...)
		return nil
	})
	if err != nil {
		return 0, err
	}
	for i := range part {
		if i == len(part)/2 {
			if err := n.at("sending"); err != nil {
				return 0, err
			}
		}
		time.Sleep(time.Second / copyRate)
		if _, err := w.Write(part[i : i+1]); err != nil {
			return 0, err
		}
	}
	return int64(len(part)), nil
}

// Receive implements Volumes.
func (n *simNode) Receive(_ context.Context, name, moveID string, r io.Reader) error {
	if err := n.at("receive"); err != nil {
		return err
	}
	part, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	n.mu.Lock()
	if n.incoming[moveID] == nil {
		n.incoming[moveID] = &simVolume{name: name}
	}
	n.incoming[moveID].data = append(n.incoming[moveID].data, part...)
	n.mu.Unlock()
	return n.at("received")
}

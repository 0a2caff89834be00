// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"satld/jail/logfile"
)

// server is the running shim. Its lock guards only the maps, so no request waits for the
// command of another one.
type server struct {
	dir        Dir
	generation Generation
	guest      Guest // may be nil
	ports      Guest // may be nil
	reaper     *reaper
	done       chan struct{} // closed when the shim should end
	adopting   sync.Mutex    // held by adoptAll

	mu         sync.Mutex
	forwarders atomic.Int32 // running ones
	containers map[string]*container
	creating   map[string]chan struct{} // closed when the create has ended
	quitting   bool
	listeners  map[chan string]struct{} // of events
}

func newServer(dir Dir, g Generation) *server {
	return &server{
		dir: dir, generation: g, reaper: newReaper(), done: make(chan struct{}),
		containers: make(map[string]*container), creating: make(map[string]chan struct{}), listeners: make(map[chan string]struct{}),
	}
}

func (s *server) container(id string) *container {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.containers[id]
}

// holds reports whether the shim holds a container or is creating it.
func (s *server) holds(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.containers[id] != nil || s.creating[id] != nil
}

func (s *server) add(c *container) {
	s.mu.Lock()
	s.containers[c.id] = c
	s.mu.Unlock()
}

// serve accepts connections until the shim should end.
func (s *server) serve(l net.Listener) {
	go func() {
		<-s.done
		l.Close()
	}()
	for {
		c, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // for example no file descriptors
			slog.Error("cannot accept connection", "err", err)
			time.Sleep(100 * time.Millisecond)
			continue
		}
		go s.serveConn(c.(*net.UnixConn))
	}
}

// serveConn serves the one request of a connection.
func (s *server) serveConn(cn *net.UnixConn) {
	defer cn.Close()
	_ = cn.SetReadDeadline(time.Now().Add(10 * time.Second))
	line, rest, files, err := readRequest(cn)
	if err != nil {
		closeAll(files)
		return
	}
	_ = cn.SetReadDeadline(time.Time{})
	closed := closedByClient(cn)
	var req request
	if err := json.Unmarshal(line, &req); err != nil {
		closeAll(files)
		_ = reply(cn, response{}, errorf(KindFailed, "malformed request: %v", err))
		return
	}
	if closed && req.Op != opStdin { // a short input may already be complete
		closeAll(files)
		return
	}
	if req.Op == opExec && req.V == Version && req.Exec != nil {
		s.exec(cn, *req.Exec, files)
		return
	}
	closeAll(files)
	if req.V != Version {
		_ = reply(cn, response{}, errorf(KindUnsupported, "the shim uses version %d of the protocol, not %d", Version, req.V))
		return
	}
	switch req.Op {
	case opEvents:
		s.events(cn)
	case opFollow:
		s.follow(cn, req.ID, req.Reads)
	case opGuest:
		serveGuest(cn, s.guest)
	case opPorts:
		serveGuest(cn, s.ports)
	case opThaw:
		thawIfAbandoned(cn, req.ID, req.Thaw)
	case opStdin:
		s.stdin(cn, io.MultiReader(bytes.NewReader(rest), cn), req.ID)
	default:
		resp, err := s.handle(req)
		_ = reply(cn, resp, err)
		if req.Op == opQuit && err == nil && !resp.Busy {
			close(s.done)
		}
	}
}

// handle serves the requests that have a single response.
func (s *server) handle(req request) (resp response, err error) {
	switch req.Op {
	case opHello:
		resp.Pid = os.Getpid()
		s.mu.Lock()
		resp.Containers = len(s.containers)
		s.mu.Unlock()
	case opCreate:
		if req.Create == nil || len(req.Create.Argv) == 0 {
			return resp, errorf(KindFailed, "create without a command")
		}
		done, err := s.beginCreate(req.ID)
		if err != nil {
			return resp, err
		}
		defer done()
		resp.Pid, err = s.create(req.ID, *req.Create)
		return resp, err
	case opStart:
		if req.Start == nil {
			return resp, errorf(KindFailed, "start without a command or FIFO")
		}
		resp.At, err = s.start(req.ID, *req.Start)
	case opResize:
		err = s.resize(req.ID, req.Width, req.Height)
	case opAwaitCreate:
		s.awaitCreate(req.ID)
	case opForget:
		s.forget(req.ID)
	case opForward:
		if req.Forward == nil {
			return resp, errorf(KindFailed, "forward without a destination")
		}
		var next logfile.Position
		if b, err := os.ReadFile(s.dir.file(req.ID, LogBeginName)); err == nil {
			next, _ = logfile.ParsePosition(string(b)) // if damaged, forward the whole log
		}
		err = s.forward(req.ID, forwardRecord{To: *req.Forward, Next: next})
	case opRecord:
		err = s.restoreRecords()
	case opAdopt:
		s.adoptAll()
	case opQuit:
		resp.Busy = s.ports != nil && s.ports.Busy() || !s.quit()
	default:
		err = errorf(KindUnsupported, "the shim does not support the operation %q", req.Op)
	}
	return resp, err
}

// quit reports whether the shim may end, because it holds no container. Afterwards it creates
// none.
func (s *server) quit() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.quitting || len(s.containers)+len(s.creating)+int(s.forwarders.Load()) > 0 || s.guest != nil && s.guest.Busy() {
		return false
	}
	s.quitting = true
	return true
}

// beginCreate reserves the container's ID until done is called. The shim does not end before
// that.
func (s *server) beginCreate(id string) (done func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.quitting {
		return nil, errorf(KindFailed, "the shim is ending")
	}
	if s.creating[id] != nil || s.containers[id] != nil {
		return nil, errorf(KindFailed, "container %s already exists", id)
	}
	ended := make(chan struct{})
	s.creating[id] = ended
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		close(ended)
		delete(s.creating, id)
	}, nil
}

// awaitCreate waits until no create of the container is in progress.
func (s *server) awaitCreate(id string) {
	s.mu.Lock()
	ended := s.creating[id]
	s.mu.Unlock()
	if ended != nil {
		<-ended
	}
}

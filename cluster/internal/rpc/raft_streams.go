// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	hraft "github.com/hashicorp/raft"
	"github.com/moby/swarmkit/v2/api"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"satld/internal/util/loop"
	"satld/internal/util/pipe"
)

// streamChunk is the size of raft's data in one message, in bytes.
const streamChunk = 64 << 10

// errClosed ends the connections that are still open when a membership ends.
var errClosed = errors.New("this node is stopping or left its cluster")

// Streams connects raft between managers. Each connection is a gRPC stream, so
// that raft uses the same certificates and the same port as everything else.
type Streams struct {
	addr  string // this node's
	conns *Conns
	// Member returns the ID of the manager at an address. It is nil until raft is
	// open.
	Member atomic.Pointer[func(addr string) (id string)]

	accepted *pipe.Listener
	ctx      context.Context
	cancel   context.CancelFunc
	wg       sync.WaitGroup

	mu    sync.Mutex
	moved map[api.Peer]string // see Redirect
}

var _ hraft.StreamLayer = (*Streams)(nil)

// NewStreams returns the streams of the manager that advertises addr.
func NewStreams(addr string, conns *Conns) *Streams {
	s := &Streams{addr: addr, conns: conns, accepted: pipe.New(), moved: map[api.Peer]string{}}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Redirect makes raft reach a member at another address than its configuration has. Only a leader can
// change that, and there may be none without this member.
func (s *Streams) Redirect(member api.Peer, addr string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.moved[member] = addr
}

// KeepRedirects ends the redirects that the configuration has caught up with.
func (s *Streams) KeepRedirects(members []api.Peer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.moved, func(p api.Peer, _ string) bool { return !slices.Contains(members, p) })
}

// AddrOf returns the address at which raft reaches a member.
func (s *Streams) AddrOf(member api.Peer) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return cmp.Or(s.moved[member], member.Addr)
}

// Dial connects to the manager at addr. The timeout bounds connecting only.
func (s *Streams) Dial(addr hraft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if string(addr) == s.addr {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		return s.connect(ctx)
	}
	var id string
	if member := s.Member.Load(); member != nil {
		id = (*member)(string(addr))
	}
	if id == "" {
		return nil, fmt.Errorf("no known manager has the address %s", addr)
	}
	conn, err := s.conns.toManager(id, s.AddrOf(api.Peer{NodeID: id, Addr: string(addr)}))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(s.ctx)
	timer := time.AfterFunc(timeout, cancel)
	stream, err := conn.NewStream(ctx, &nodeService.Streams[0], raftMethod, grpc.WaitForReady(false))
	if !timer.Stop() && err == nil {
		err = context.DeadlineExceeded
	}
	if err != nil {
		cancel()
		return nil, err
	}
	near, far := net.Pipe()
	s.wg.Go(func() {
		defer cancel()
		copyStream(ctx, stream, far)
	})
	return near, nil
}

// connect returns a connection to this node's raft.
func (s *Streams) connect(ctx context.Context) (net.Conn, error) {
	c, err := s.accepted.Dial(ctx, "")
	if errors.Is(err, net.ErrClosed) {
		err = errClosed
	}
	return c, err
}

// serve accepts a connection that another manager opened, and returns when it ends.
func (s *Streams) serve(stream grpc.ServerStream) error {
	far, err := s.connect(stream.Context())
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	copyStream(ctx, stream, far)
	return nil
}

// messageStream is either side of a gRPC stream.
type messageStream interface {
	SendMsg(m any) error
	RecvMsg(m any) error
}

// copyStream copies between a stream and a connection until either ends, or the
// stream's context ctx is done. It delivers what the other side sent before it ended the
// stream. The caller must then cancel ctx, which ends the receiving half.
//
// When ctx is done, the connection is closed. Otherwise a write would block
// forever if raft neither reads nor closes the connection.
func copyStream(ctx context.Context, stream messageStream, c net.Conn) {
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	received := loop.Go(func() {
		defer c.Close()
		for {
			m := new(wrapperspb.BytesValue)
			if stream.RecvMsg(m) != nil {
				return
			}
			if _, err := c.Write(m.Value); err != nil {
				return
			}
		}
	})
	buf := make([]byte, streamChunk)
	for {
		n, err := c.Read(buf)
		if n > 0 && stream.SendMsg(&wrapperspb.BytesValue{Value: buf[:n]}) != nil {
			<-received
			return
		}
		if err != nil {
			return
		}
	}
}

// Accept implements net.Listener.
func (s *Streams) Accept() (net.Conn, error) { return s.accepted.Accept() }

// Close implements net.Listener. It also ends all connections.
func (s *Streams) Close() error {
	s.accepted.Close()
	s.cancel()
	s.wg.Wait()
	return nil
}

// Addr returns the address at which other managers know this one.
func (s *Streams) Addr() net.Addr { return streamAddr(s.addr) }

type streamAddr string

func (streamAddr) Network() string  { return "tcp" }
func (a streamAddr) String() string { return string(a) }

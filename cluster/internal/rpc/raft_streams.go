// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	hraft "github.com/hashicorp/raft"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/wrapperspb"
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

	accepted chan net.Conn
	ctx      context.Context
	cancel   context.CancelFunc
	wg       sync.WaitGroup
}

var _ hraft.StreamLayer = (*Streams)(nil)

// NewStreams returns the streams of the manager that advertises addr.
func NewStreams(addr string, conns *Conns) *Streams {
	s := &Streams{addr: addr, conns: conns, accepted: make(chan net.Conn)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Dial connects to the manager at addr. The timeout bounds connecting only.
func (s *Streams) Dial(addr hraft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	near, far := net.Pipe()
	if string(addr) == s.addr {
		timer := time.NewTimer(timeout)
		defer timer.Stop()
		select {
		case s.accepted <- far:
			return near, nil
		case <-s.ctx.Done():
			return nil, errClosed
		case <-timer.C:
			return nil, context.DeadlineExceeded
		}
	}
	var id string
	if member := s.Member.Load(); member != nil {
		id = (*member)(string(addr))
	}
	if id == "" {
		return nil, fmt.Errorf("no known manager has the address %s", addr)
	}
	conn, err := s.conns.toManager(id, string(addr))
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
	s.wg.Go(func() {
		defer cancel()
		copyStream(ctx, stream, far)
	})
	return near, nil
}

// serve accepts a connection that another manager opened, and returns when it ends.
func (s *Streams) serve(stream grpc.ServerStream) error {
	near, far := net.Pipe()
	select {
	case s.accepted <- near:
	case <-s.ctx.Done():
		return errClosed
	case <-stream.Context().Done():
		return stream.Context().Err()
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
	received := make(chan struct{})
	go func() {
		defer close(received)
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
	}()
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
func (s *Streams) Accept() (net.Conn, error) {
	select {
	case c := <-s.accepted:
		return c, nil
	case <-s.ctx.Done():
		return nil, io.EOF
	}
}

// Close implements net.Listener. It also ends all connections.
func (s *Streams) Close() error {
	s.cancel()
	s.wg.Wait()
	return nil
}

// Addr returns the address at which other managers know this one.
func (s *Streams) Addr() net.Addr { return streamAddr(s.addr) }

type streamAddr string

func (streamAddr) Network() string  { return "tcp" }
func (a streamAddr) String() string { return string(a) }

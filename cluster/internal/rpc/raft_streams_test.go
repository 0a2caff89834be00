// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"context"
	"net"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// oneMessage is a stream that receives one message and then waits until it
// ends.
type oneMessage struct {
	grpc.Stream
	ctx      context.Context
	received bool
}

func (s *oneMessage) RecvMsg(m any) error {
	if !s.received {
		s.received = true
		m.(*wrapperspb.BytesValue).Value = []byte("late answer")
		return nil
	}
	<-s.ctx.Done()
	return s.ctx.Err()
}

// copyStream ends with its stream, even while it writes to a connection that is
// no longer read.
func TestCopyStreamEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		near, far := net.Pipe()
		defer near.Close()
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			copyStream(ctx, &oneMessage{ctx: ctx}, far)
		}()
		synctest.Wait() // it writes
		cancel()
		<-ended
	})
}

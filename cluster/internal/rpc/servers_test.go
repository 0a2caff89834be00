// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/test/testutil"
)

// TestPanickingHandler checks that the caller gets an error and the log says
// where the panic was.
func TestPanickingHandler(t *testing.T) {
	var logged testutil.Buffer
	unary, stream := recoverCalls(slog.New(slog.NewTextHandler(&logged, nil)))
	_, err := unary(t.Context(), nil, &grpc.UnaryServerInfo{FullMethod: "/unary"}, func(context.Context, any) (any, error) { panic("one") })
	if status.Code(err) != codes.Internal {
		t.Errorf("unary: %v", err)
	}
	err = stream(nil, nil, &grpc.StreamServerInfo{FullMethod: "/stream"}, func(any, grpc.ServerStream) error { panic("two") })
	if status.Code(err) != codes.Internal {
		t.Errorf("stream: %v", err)
	}
	for _, want := range []string{"method=/unary err=one", "method=/stream err=two", "TestPanickingHandler"} {
		if !strings.Contains(logged.String(), want) {
			t.Errorf("the log does not say %q: %s", want, &logged)
		}
	}
}

// TestPanicInTransaction checks that the panic ends the process, because the
// store stays locked.
func TestPanicInTransaction(t *testing.T) {
	s := store.NewMemoryStore(nil)
	call := func() (err error) {
		defer recoverPanic(slog.New(slog.DiscardHandler), "/write", &err)
		return s.Update(func(store.Tx) error { panic("in a transaction") })
	}
	defer func() {
		if recover() == nil {
			t.Error("the handler recovered, and the store is locked")
		}
	}()
	t.Error(call())
}

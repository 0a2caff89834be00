// SPDX-License-Identifier: BSD-2-Clause

package resolver

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

func TestContainerWithoutDNSIsAProblem(t *testing.T) {
	refused := errors.New("address in use")
	for k, want := range map[key]error{key(containerKey("web") + "7"): refused, "gateway 10.0.0.1:53": nil} {
		synctest.Test(t, func(t *testing.T) {
			r := &Resolver{log: slog.New(slog.DiscardHandler), failed: make(chan struct{}, 1), listeners: map[key]*listener{}}
			go r.reopen(t.Context())
			open := func(context.Context) (sockets, error) { return nil, refused }
			if err := r.add(t.Context(), k, &listener{open: open, reopen: reopenContainer}); err == nil {
				t.Fatal("it has opened")
			}
			time.Sleep(20 * time.Second)
			if err := r.Problem(); err != nil {
				t.Errorf("%s, after a brief failure: %v", k, err)
			}
			time.Sleep(time.Minute)
			if err := r.Problem(); !errors.Is(err, want) {
				t.Errorf("%s: %v, want %v", k, err, want)
			}
		})
	}
}

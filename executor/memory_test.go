// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/agent/exec"
	"github.com/moby/swarmkit/v2/api"

	storelimits "satld/internal/limits"
)

func TestTemplatesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		c := prepared(t, b, filesTask()).(*controller)
		templated := config("c1", `{{secret "db/password"}}`)
		templated.Spec.Templating = &api.Driver{Name: "golang"}
		b.assign([]api.Secret{secret("s1", string(make([]byte, 1000)))}, []api.Config{templated})
		room, others := c.executor.dependencies.expanding, storelimits.TaskFiles.Bytes-999
		if !room.TryAcquire(others) {
			t.Fatal("no room without tasks")
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if err := c.Start(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("while other tasks hold their templates: %v, want it to wait", err)
		}
		room.Release(others)
		if err := c.Start(t.Context()); err != nil || !room.TryAcquire(storelimits.TaskFiles.Bytes) {
			t.Errorf("after them: %v, or it keeps its room", err)
		}
	})
}

func TestOneSenderForEachSubscription(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		b.rt.printed = []string{"line"}
		c := startedTask(t, b, webTask(nil)).(*controller)
		var sending atomic.Int32
		read := make(chan struct{})
		stalled := exec.LogPublisherFunc(func(context.Context, api.LogMessage) error {
			sending.Add(1)
			<-read
			return nil
		})
		other, cancel := context.WithCancel(t.Context())
		defer cancel()
		var wg sync.WaitGroup
		for _, subscription := range []context.Context{t.Context(), t.Context(), other} {
			wg.Go(func() {
				if err := c.Logs(subscription, stalled, api.LogSubscriptionOptions{}); err != nil {
					t.Error(err)
				}
			})
		}
		synctest.Wait()
		if n := sending.Load(); n != 2 {
			t.Errorf("%d senders for two subscriptions", n)
		}
		close(read)
		wg.Wait()
	})
}

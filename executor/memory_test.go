// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"

	storelimits "satld/internal/store/limits"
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

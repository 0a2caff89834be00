// SPDX-License-Identifier: BSD-2-Clause

package replicated

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"
)

// watchQuorum fails the test if, before stop is called, fewer than a majority of the members answer a client.
func watchQuorum(t *testing.T, db database) (stop func()) {
	hadQuorum := true
	return repeat(t, func(ctx context.Context) {
		err := pingMajority(ctx, db)
		if err != nil && hadQuorum && ctx.Err() == nil {
			t.Errorf("%s has no quorum at %s:\n%v", db, time.Now().Format(time.StampMilli), err)
		}
		hadQuorum = err == nil
	})
}

// pingMajority asks all members at once, and returns as soon as a majority has answered or failed.
func pingMajority(ctx context.Context, db database) error {
	ctx, cancel := context.WithTimeout(ctx, attemptLimit())
	defer cancel()
	results := make(chan error, members)
	for slot := 1; slot <= members; slot++ {
		go func() {
			err := db.ping(ctx, slot)
			if err != nil {
				err = fmt.Errorf("member %d: %w", slot, err)
			}
			results <- err
		}()
	}
	var failures []error
	for answers := 0; answers < majority; {
		if err := <-results; err != nil {
			failures = append(failures, err)
		} else {
			answers++
		}
		if len(failures) == majority {
			return errors.Join(failures...)
		}
	}
	return nil
}

// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"net/http"

	"golang.org/x/sync/semaphore"

	"satld/internal/limits"
)

// subscriptionReaders is how many readers a request for the logs of a service or task counts as,
// without its containers on this node. It holds the lines of other nodes.
const subscriptionReaders = 4

// logReaders limits how many logs are read at a time. Further readers are refused, because a
// follower may never end.
type logReaders struct{ free *semaphore.Weighted }

func newLogReaders() logReaders { return logReaders{semaphore.NewWeighted(limits.LogReaders)} }

// read calls do, which counts as n readers.
func (l logReaders) read(n int64, do func() error) error {
	if !l.free.TryAcquire(n) {
		return errUnavailable(`too many logs are being read: the limit "log readers" of %d is reached`, limits.LogReaders)
	}
	defer l.free.Release(n)
	return do()
}

// serve returns a handler that counts as n readers.
func (l logReaders) serve(n int64, h handlerFunc) handlerFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		return l.read(n, func() error { return h(w, r) })
	}
}

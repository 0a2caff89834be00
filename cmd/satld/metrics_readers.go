// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"satld/internal/store/limits"
)

// scrapeTimeout is how long a client that does not read counts as a reader of metrics.
const scrapeTimeout = time.Minute

// serveMetrics returns a handler that gathers for one client at a time, because that copies all
// tasks of the store.
func serveMetrics(metrics prometheus.Gatherer) http.HandlerFunc {
	var gathering sync.Mutex
	h := promhttp.HandlerFor(prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		gathering.Lock()
		defer gathering.Unlock()
		return metrics.Gather()
	}), promhttp.HandlerOpts{MaxRequestsInFlight: limits.MetricsReaders})
	return func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(scrapeTimeout)) // not every connection supports deadlines
		h.ServeHTTP(w, r)
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"satld/internal/store/limits"
)

func TestMetricsReadersAreLimited(t *testing.T) {
	var gathering atomic.Int32
	proceed, statuses := make(chan struct{}), make(chan int)
	h := metricsHandler(prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		defer gathering.Add(-1)
		if gathering.Add(1) > 1 {
			t.Error("metrics are gathered twice at a time")
		}
		<-proceed
		return nil, nil
	}))
	for range limits.MetricsReaders + 1 {
		go func() {
			w := httptest.NewRecorder()
			h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
			statuses <- w.Code
		}()
	}
	if status := <-statuses; status != http.StatusServiceUnavailable {
		t.Errorf("the reader beyond the limit gets status %d", status)
	}
	close(proceed)
	for range limits.MetricsReaders {
		if status := <-statuses; status != http.StatusOK {
			t.Errorf("a reader within the limit gets status %d", status)
		}
	}
}

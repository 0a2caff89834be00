// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"satld/traffic/redirect"
)

type metrics struct {
	applies   *prometheus.CounterVec
	seconds   prometheus.Histogram
	drift     prometheus.Counter
	healthy   prometheus.Gauge
	serving   prometheus.Gauge
	ejected   prometheus.Gauge
	ejections prometheus.Counter
	pools     *prometheus.GaugeVec
}

// newMetrics returns the metrics of a Table. They are registered with r unless it is
// nil.
func newMetrics(r prometheus.Registerer) metrics {
	m := metrics{
		applies:   prometheus.NewCounterVec(prometheus.CounterOpts{Name: "satl_traffic_applies_total", Help: "Writes to the packet filter, by result."}, []string{"result"}),
		seconds:   prometheus.NewHistogram(prometheus.HistogramOpts{Name: "satl_traffic_apply_seconds", Help: "Duration of writes to the packet filter.", Buckets: prometheus.ExponentialBuckets(0.001, 2, 12)}),
		drift:     prometheus.NewCounter(prometheus.CounterOpts{Name: "satl_traffic_drift_total", Help: "Periodic checks of the packet filter that failed, or found that another program had changed the rules."}),
		healthy:   prometheus.NewGauge(prometheus.GaugeOpts{Name: "satl_traffic_healthy", Help: "1 while the packet filter is up to date."}),
		serving:   prometheus.NewGauge(prometheus.GaugeOpts{Name: "satl_traffic_serving", Help: "Backends that are serving."}),
		ejected:   prometheus.NewGauge(prometheus.GaugeOpts{Name: "satl_traffic_ejected", Help: "Tasks of this node that are ejected."}),
		ejections: prometheus.NewCounter(prometheus.CounterOpts{Name: "satl_traffic_ejections_total", Help: "Ejections of this node's tasks."}),
		pools:     prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "satl_traffic_pools", Help: "Published ports, by whether they have a container to forward to (served) or not (empty)."}, []string{"state"}),
	}
	if r != nil {
		r.MustRegister(m.applies, m.seconds, m.drift, m.healthy, m.serving, m.ejected, m.ejections, m.pools)
	}
	return m
}

// applied counts a write to the packet filter.
func (m metrics) applied(took time.Duration, err error) {
	m.seconds.Observe(took.Seconds())
	if err != nil {
		m.applies.WithLabelValues("failed").Inc()
		return
	}
	m.applies.WithLabelValues("ok").Inc()
}

// show sets the gauges.
func (m metrics) show(rules redirect.Rules, serving int) {
	empty := 0
	for _, p := range rules.Pools {
		if len(p.Endpoints) == 0 {
			empty++
		}
	}
	m.serving.Set(float64(serving))
	m.pools.WithLabelValues("empty").Set(float64(empty))
	m.pools.WithLabelValues("served").Set(float64(len(rules.Pools) - empty))
}

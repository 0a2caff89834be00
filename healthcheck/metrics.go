// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"satld/healthcheck/taskhealth"
)

// metrics counts what the monitor does.
type metrics struct {
	verdicts       *prometheus.CounterVec
	probes         *prometheus.CounterVec
	checks, failed prometheus.Counter // as dockerd has them
	excused        prometheus.Counter
	delay          prometheus.Histogram
}

// newMetrics registers the metrics with reg, which may be nil. late counts the probes that are late.
func newMetrics(reg prometheus.Registerer, late func() float64) metrics {
	m := metrics{
		verdicts: promauto.With(reg).NewCounterVec(prometheus.CounterOpts{
			Name: "satl_health_verdicts_total",
			Help: "Changes in the health of this node's containers, by the new verdict.",
		}, []string{"verdict"}),
		probes: promauto.With(reg).NewCounterVec(prometheus.CounterOpts{
			Name: "satl_health_probes_total",
			Help: "Probes on this node that were used to decide a container's health, by result: pass, fail, or error (could not run, or exceeded its timeout).",
		}, []string{"result"}),
	}
	m.checks = promauto.With(reg).NewCounter(prometheus.CounterOpts{
		Name: "engine_daemon_health_checks_total", Help: "Probes on this node that were used to decide a container's health.",
	})
	m.failed = promauto.With(reg).NewCounter(prometheus.CounterOpts{
		Name: "engine_daemon_health_checks_failed_total", Help: "Failed probes on this node.",
	})
	m.excused = promauto.With(reg).NewCounter(prometheus.CounterOpts{
		Name: "satl_health_probes_excused_total", Help: "Failed probes on this node that did not count, because a required service was down.",
	})
	m.delay = promauto.With(reg).NewHistogram(prometheus.HistogramOpts{
		Name: "satl_health_probe_delay_seconds", Help: "Time from when a probe was due until it ran, on this node.",
		Buckets: []float64{0.01, 0.1, 1, 5, 30},
	})
	promauto.With(reg).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "satl_health_probes_late", Help: "Probes on this node that have been due for a second or more, and do not run yet.",
	}, late)
	for _, s := range []taskhealth.Status{Healthy, Unhealthy} {
		m.verdicts.WithLabelValues(s.String()) // shown as 0 before the first
	}
	return m
}

// probed counts a result.
func (m metrics) probed(r Result) {
	result := "fail"
	switch r.ExitCode {
	case 0:
		result = "pass"
	case -1:
		result = "error"
	}
	m.probes.WithLabelValues(result).Inc()
	m.checks.Inc()
	if r.ExitCode != 0 {
		m.failed.Inc()
	}
}

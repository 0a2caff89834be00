// SPDX-License-Identifier: BSD-2-Clause

package notify

import (
	"maps"

	"github.com/prometheus/client_golang/prometheus"
)

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}

var callsTotal = describe("satl_notification_calls_total", "Calls of this manager to the webhook or the heartbeat URL, by result: delivered or failed.", "receiver", "result")

type outcome struct {
	to     target
	failed bool
}

// count counts a call. The caller holds the lock.
func (n *Notifier) count(to target, err error) {
	if n.calls == nil {
		n.calls = map[outcome]int{}
	}
	n.calls[outcome{to, err != nil}]++
}

// Describe implements prometheus.Collector.
func (n *Notifier) Describe(out chan<- *prometheus.Desc) { out <- callsTotal }

// Collect implements prometheus.Collector.
func (n *Notifier) Collect(out chan<- prometheus.Metric) {
	n.mu.Lock()
	calls := maps.Clone(n.calls)
	n.mu.Unlock()
	for o, count := range calls {
		result := "delivered"
		if o.failed {
			result = "failed"
		}
		out <- prometheus.MustNewConstMetric(callsTotal, prometheus.CounterValue, float64(count), string(o.to), result)
	}
}

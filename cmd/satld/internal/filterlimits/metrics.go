// SPDX-License-Identifier: BSD-2-Clause

package filterlimits

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"
)

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}

var (
	usedDesc  = describe("satl_filter_entries", "Entries of the host's packet filter: states and table-entries of pf, or conntrack.", "kind")
	limitDesc = describe("satl_filter_entries_limit", "The kernel's limit for satl_filter_entries.", "kind")
)

// Metrics collects the limits and their use.
var Metrics prometheus.CollectorFunc = func(out chan<- prometheus.Metric) {
	all, err := read(context.Background())
	if err != nil {
		return // Check reports it, and the other metrics must not fail with it
	}
	for _, l := range all {
		out <- prometheus.MustNewConstMetric(usedDesc, prometheus.GaugeValue, float64(l.Used), l.name)
		out <- prometheus.MustNewConstMetric(limitDesc, prometheus.GaugeValue, float64(l.Limit), l.name)
	}
}

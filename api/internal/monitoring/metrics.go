// SPDX-License-Identifier: BSD-2-Clause

package monitoring

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"satld/api/history"
	"satld/api/satl"
	"satld/cluster/access"
	"satld/executor"
	"satld/internal/model/diskspace"
	"satld/internal/model/rolloutstate"
)

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}

// Of the whole cluster, on each manager.
var (
	serving   = describe("satl_service_tasks_serving", "Tasks that are serving, without unhealthy ones that get traffic only as a fallback; 0 for a job.", "service")
	stable    = describe("satl_service_tasks_stable", "Serving tasks that are not part of a crash loop.", "service")
	desired   = describe("satl_service_tasks_desired", "Tasks that should serve; 0 for a job.", "service")
	state     = describe("satl_service_state", "1 for the service's state, 0 for the others: down, degraded, updating, exited, healthy.", "service", "state")
	problem   = describe("satl_service_problem", "1 for the kind of problem that keeps tasks from serving; absent without one.", "service", "kind")
	restarts  = describe("satl_service_restarts", "Tasks that were replaced after a failure since the spec changed. A gauge: it falls when the service is scaled down.", "service")
	remaining = describe("satl_service_restarts_remaining", "The smallest restart budget that any replica has left; absent without a limit.", "service")
	problems  = describe("satl_cluster_problems", "Problems of the cluster itself, such as a node that is down or a broken data path.")
	rollout   = describe("satl_service_rollout_state", "1 for the state of the last rollout: updating, canaries_held, paused, completed, rollback_started, rollback_paused or rollback_completed.", "service", "state")
)

// Of this node.
var (
	probes   = describe("satl_service_probes_total", "Probes on this node that were used to decide the health of the service's tasks, by result: pass, fail or error.", "service", "result")
	duration = describe("satl_service_probe_duration_seconds", "Duration of the probes of the service's tasks on this node. A histogram.", "service")

	diskSize  = describe("satl_disk_size_bytes", "Size of the state directory's disk, for which the label volume is empty, and of each volume in use that has its own space.", "volume")
	diskFree  = describe("satl_disk_free_bytes", "Free space of each disk in satl_disk_size_bytes.", "volume")
	diskShort = describe("satl_disk_short", "1 if a disk in satl_disk_size_bytes is short of space, by level: low or full; absent otherwise.", "volume", "level")
)

// Describe implements prometheus.Collector. What Collect returns depends on the node's role.
func (h *Handler) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector. It derives the series at each scrape, so they end with their service.
func (h *Handler) Collect(out chan<- prometheus.Metric) {
	h.collectProbes(out)
	h.collectDisks(out)
	ctx := context.Background()
	if !h.Cluster.Manager() || (access.Gate{Cluster: h.Cluster}).Loaded(ctx) != nil { // does not wait
		return
	}
	status, err := h.Examiner.Status(ctx)
	if err != nil {
		h.Log.Warn("cannot collect the metrics of services", "err", err) // an invalid metric would fail the whole scrape
		return
	}
	out <- prometheus.MustNewConstMetric(problems, prometheus.GaugeValue, float64(len(status.Problems)))
	for _, d := range status.Services {
		gauge := func(desc *prometheus.Desc, value uint64, labels ...string) {
			out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(value), append([]string{d.Name}, labels...)...)
		}
		gauge(serving, d.Serving)
		gauge(stable, d.Stable)
		gauge(desired, d.Desired)
		gauge(restarts, d.Restarts)
		for _, s := range satl.States {
			var is uint64
			if s == d.State {
				is = 1
			}
			gauge(state, is, string(s))
		}
		if d.Problem != nil {
			gauge(problem, 1, string(d.Problem.Kind))
		}
		if d.RestartsLeft != nil {
			gauge(remaining, *d.RestartsLeft)
		}
		if d.Rollout.Decoded().Phase == rolloutstate.AwaitingPromotion { // paused is a fault
			gauge(rollout, 1, "canaries_held")
		} else if d.Rollout != nil {
			gauge(rollout, 1, string(d.Rollout.State))
		}
	}
}

// collectProbes collects the probes of the services that have containers here.
func (h *Handler) collectProbes(out chan<- prometheus.Metric) {
	newest := make(map[string]executor.Snapshot) // a removed service may still stop while another has its name
	for _, c := range h.Containers.List() {
		if c.ServiceID != "" && !c.Created.Before(newest[c.ServiceName].Created) {
			newest[c.ServiceName] = c
		}
	}
	for name, c := range newest {
		t := h.Recorder.Totals(c.ServiceID)
		count := t.Passed + t.Failed + t.Errors
		if count == 0 {
			continue
		}
		for result, n := range map[string]uint64{"pass": t.Passed, "fail": t.Failed, "error": t.Errors} {
			out <- prometheus.MustNewConstMetric(probes, prometheus.CounterValue, float64(n), name, result)
		}
		buckets := make(map[float64]uint64, len(t.Within))
		for i, n := range t.Within {
			buckets[history.DurationBounds[i].Seconds()] = n
		}
		out <- prometheus.MustNewConstHistogram(duration, count, t.Took.Seconds(), buckets, name)
	}
}

func (h *Handler) collectDisks(out chan<- prometheus.Metric) {
	for _, d := range h.Examiner.Disks() {
		out <- prometheus.MustNewConstMetric(diskSize, prometheus.GaugeValue, float64(d.Size), d.Volume)
		out <- prometheus.MustNewConstMetric(diskFree, prometheus.GaugeValue, float64(d.Free), d.Volume)
		if d.Level != diskspace.Enough {
			out <- prometheus.MustNewConstMetric(diskShort, prometheus.GaugeValue, 1, d.Volume, string(d.Level))
		}
	}
}

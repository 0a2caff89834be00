// SPDX-License-Identifier: BSD-2-Clause

package system

import (
	"context"
	"net/http"
	"runtime"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"satld/cluster/objects"
	"satld/executor"
)

// usageTimeout is how long a scrape waits for what a container uses.
const usageTimeout = 2 * time.Second

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}

// The first four are dockerd's, so that dashboards made for it work. The others are SatL's.
var (
	containerStates = describe("engine_daemon_container_states_containers", "Containers on this node by state.", "state")
	engineInfo      = describe("engine_daemon_engine_info", "This daemon and its host.",
		"version", "commit", "architecture", "graphdriver", "kernel", "os", "os_type", "os_version", "daemon_id")
	engineCPUs   = describe("engine_daemon_engine_cpus_cpus", "CPUs of the host.")
	engineMemory = describe("engine_daemon_engine_memory_bytes", "Memory of the host.")

	raftRole    = describe("satl_raft_role", "1 for this node's role: leader, follower, candidate, or none on a worker.", "role")
	raftLeader  = describe("satl_raft_leader_id", "Number that stands for the leader; 0 if there is none.")
	raftTerm    = describe("satl_raft_term", "Term of raft; 0 on a worker.")
	raftApplied = describe("satl_raft_last_applied_index", "Index of the last raft entry in this node's store; 0 on a worker.")
	tasks       = describe("satl_tasks", "Tasks in the cluster by state; none on a worker.", "state")
	services    = describe("satl_services", "Services in the cluster; 0 on a worker.")
	sessions    = describe("satl_dispatcher_sessions", "Nodes that are connected with this one; 0 unless it is the leader.")
	certificate = describe("satl_node_certificate_not_after_timestamp_seconds", "When this node's certificate expires.")
	taskMemory  = describe("satl_container_memory_usage_bytes", "Memory that a running task uses.", "task_id")
	taskCPU     = describe("satl_container_cpu_time_seconds", "CPU time that a running task has used.", "task_id")
)

// CountRequests returns a handler that counts the requests to next.
func CountRequests(r prometheus.Registerer, next http.Handler) http.Handler {
	requests := promauto.With(r).NewCounterVec(prometheus.CounterOpts{
		Name: "http_requests_total", Help: "Requests to the API by method and status.",
	}, []string{"method", "code"})
	return promhttp.InstrumentHandlerCounter(requests, next)
}

// Describe implements prometheus.Collector. What Collect returns depends on the node's role.
func (h *Handler) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (h *Handler) Collect(out chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	gauge(engineInfo, 1, h.Version, h.Commit, executor.Machine(), h.Images.Driver(""), h.Host.Kernel, h.Host.OS, runtime.GOOS, h.Host.OSVersion, h.Cluster.NodeID())
	gauge(engineCPUs, float64(runtime.NumCPU()))
	gauge(engineMemory, float64(h.Host.Memory))
	h.collectContainers(gauge, out)

	status := h.Cluster.Status()
	role := "none"
	if h.Cluster.Manager() {
		role = status.Raft.Role
	}
	gauge(raftRole, 1, role)
	gauge(raftLeader, float64(status.Raft.LeaderID))
	gauge(raftTerm, float64(status.Raft.Term))
	gauge(raftApplied, float64(status.Raft.Applied))
	gauge(certificate, float64(status.CertificateExpires.Unix()))

	byState, serviceCount, connected := map[string]int{}, 0, 0
	if h.Cluster.Manager() {
		for _, t := range objects.Tasks(h.Cluster) {
			byState[strings.ToLower(t.Status.State.String())]++
		}
		serviceCount = len(objects.Services(h.Cluster))
		for _, n := range objects.Nodes(h.Cluster) {
			if h.Cluster.Leader() && n.Status.State == api.NodeStatus_READY {
				connected++
			}
		}
	}
	for state, n := range byState {
		gauge(tasks, float64(n), state)
	}
	gauge(services, float64(serviceCount))
	gauge(sessions, float64(connected))
}

func (h *Handler) collectContainers(gauge func(*prometheus.Desc, float64, ...string), out chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), usageTimeout)
	defer cancel()
	byState := map[string]int{"running": 0, "paused": 0, "stopped": 0}
	for _, c := range h.Containers.List() {
		switch {
		case c.State == executor.Paused:
			byState["paused"]++
		case c.State.Up():
			byState["running"]++
		default:
			byState["stopped"]++
		}
		if c.TaskID == "" || !c.State.Live() {
			continue
		}
		if used, err := h.Containers.Stats(ctx, c.ID); err == nil { // it may have just ended
			gauge(taskMemory, float64(used.MemoryStats.Usage), c.TaskID)
			seconds := time.Duration(used.CPUStats.CPUUsage.TotalUsage).Seconds() //nolint:gosec // nanoseconds
			out <- prometheus.MustNewConstMetric(taskCPU, prometheus.CounterValue, seconds, c.TaskID)
		}
	}
	for state, n := range byState {
		gauge(containerStates, float64(n), state)
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	engine "satld/api"
	"satld/cluster"
	"satld/executor"
	"satld/raft"
)

func TestMetrics(t *testing.T) {
	all := prometheus.NewRegistry()
	f := newFixture(t, func(c *engine.Config) { c.Metrics = all })
	f.containers.list = func() []executor.Snapshot {
		return []executor.Snapshot{{ID: "a", TaskID: "t1", State: executor.Running}, {ID: "b", State: executor.Paused}, {ID: "c", State: executor.Exited}}
	}
	f.cluster.status = cluster.Status{Raft: raft.Status{Role: "leader", LeaderID: 7, Term: 3, Applied: 12}, CertificateExpires: time.Unix(1e9, 0)}
	f.must(t, 200, "GET", "/_ping", "")
	f.do(t, "GET", "/containers/missing/json", "")
	want := `
# HELP engine_daemon_container_states_containers Containers on this node by state.
# TYPE engine_daemon_container_states_containers gauge
engine_daemon_container_states_containers{state="paused"} 1
engine_daemon_container_states_containers{state="running"} 1
engine_daemon_container_states_containers{state="stopped"} 1
# HELP http_requests_total Requests to the API by method and status.
# TYPE http_requests_total counter
http_requests_total{code="200",method="get"} 1
http_requests_total{code="404",method="get"} 1
# HELP satl_node_certificate_not_after_timestamp_seconds When this node's certificate expires.
# TYPE satl_node_certificate_not_after_timestamp_seconds gauge
satl_node_certificate_not_after_timestamp_seconds 1e+09
# HELP satl_raft_last_applied_index Index of the last raft entry in this node's store; 0 on a worker.
# TYPE satl_raft_last_applied_index gauge
satl_raft_last_applied_index 12
# HELP satl_raft_role 1 for this node's role: leader, follower, candidate, or none on a worker.
# TYPE satl_raft_role gauge
satl_raft_role{role="leader"} 1
`
	if err := testutil.GatherAndCompare(all, strings.NewReader(want), "engine_daemon_container_states_containers", "http_requests_total",
		"satl_node_certificate_not_after_timestamp_seconds", "satl_raft_last_applied_index", "satl_raft_role"); err != nil {
		t.Error(err)
	}
	if problems, err := testutil.GatherAndLint(all); err != nil || len(problems) > 0 {
		t.Errorf("%v, %v", problems, err)
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"fmt"
	"testing"

	"github.com/docker/go-units"
	"github.com/moby/swarmkit/v2/api/validation"
	"github.com/moby/swarmkit/v2/manager/controlapi"

	"satld/api/internal/httpx"
	"satld/internal/store/limits"
	"satld/test/testutil"
)

func TestDocsListTheLimits(t *testing.T) {
	size := func(l limits.Limit, meaning string) []string {
		return []string{l.Name, units.BytesSize(float64(l.Bytes)), meaning}
	}
	testutil.CheckTable(t, "../../../docs/reference/limits.md", "limits", [][]string{
		{"limit", "value", "applies to"},
		size(limits.Limit{Name: "request body", Bytes: httpx.MaxBody}, "the JSON of a request. A larger one gets status 413"),
		{"request entries", fmt.Sprint(httpx.MaxEntries), "the entries of all lists in that JSON"},
		size(limits.ServiceSpec, "the spec of one service: about 10,000 labels"),
		{"tasks of a service", fmt.Sprint(limits.ServiceTasks), "its replicas, or the completions of a job"},
		size(limits.Workload(), "all services, the tasks that they ask for, and a copy of each network for each node"),
		size(limits.Networks, "all networks"),
		size(limits.ObjectSpec, "the name, labels and options of one network, node, volume, secret or config, or of the cluster"),
		size(limits.Limit{Name: "secret data", Bytes: validation.MaxSecretSize}, "one secret"),
		size(limits.Limit{Name: "config data", Bytes: controlapi.MaxConfigSize}, "one config"),
		size(limits.Payloads, "all secrets and configs together, with their data"),
		size(limits.Templates, "the most that the templates of one service, secret or config could produce"),
		size(limits.TaskFiles, "the secrets and configs of one task. A template counts with the largest output that it could produce"),
		size(limits.History(), "all replaced tasks, and earlier runs of jobs; the oldest are deleted, whatever `--task-history-limit` says"),
		size(limits.Tasks(), "all tasks that exist; see [below](#a-store-beyond-the-limits)"),
		size(limits.Reports, "the [reports](api.md#versions) of all services; the oldest are deleted"),
		{"revisions", fmt.Sprint(limits.ServiceRevisions), "the [revisions](revisions.md) of one service; the oldest are deleted, except for the stable one and those of kept releases"},
		{"releases", fmt.Sprint(limits.StackReleases), "the [releases](releases.md) of one stack; the oldest are deleted, except for the one that a rollback returns to. The same number of deploys of a stack can run at once, and a further one aborts the oldest"},
		size(limits.Revisions, "the revisions of all services, not counting each service's current and stable revision; the oldest are deleted"),
		{"log readers", fmt.Sprint(limits.LogReaders), "open logs of containers on one node. Further requests get status 503. Reading the logs of a service or task counts as 4, plus 1 for each of its containers on that node"},
		size(limits.LogBacklog, "the log output from other nodes that the leader buffers for one reader. While the buffer is full, those nodes pause sending, but their containers keep running"),
		{"metrics readers", fmt.Sprint(limits.MetricsReaders), "requests for `/metrics` that wait at the same time. satld serves them one after the other, within a minute. Further requests get status 503"},
	})
}

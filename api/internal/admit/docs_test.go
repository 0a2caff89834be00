// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"slices"
	"strings"
	"testing"

	"satld/api/apps"
	"satld/executor"
	"satld/healthcheck"
	"satld/internal/host/display"
	"satld/internal/host/platform"
	"satld/internal/model/depends"
	"satld/internal/model/facts"
	"satld/internal/model/jobrun"
	"satld/internal/model/policy"
	"satld/internal/model/portaddr"
	"satld/internal/model/replica"
	"satld/internal/model/restart"
	"satld/internal/model/route"
	"satld/internal/model/taskopts"
	"satld/internal/model/traits"
	"satld/internal/model/volumeapi"
	"satld/orchestrator"
	"satld/swarmspec"
	"satld/test/testutil"
	"satld/volume"
)

// Package healthcheck writes the table of its own labels of containers.
func TestDocsListTheLabels(t *testing.T) {
	missing := slices.DeleteFunc(slices.Clone(knownLabels), func(l string) bool { return healthcheck.IsLabel(l) || healthcheck.IsReadyLabel(l) })
	for name, labels := range map[string][][3]string{
		"containers": {
			{healthcheck.ReadyPrefix + "*", "satl.ready.http=/ready", "a [readiness probe](health/readiness.md), which takes a failing task out of traffic, but does not replace it"},
			{apps.LabelHealth, "true", "reports [one health status](health/applications.md) for the whole stack or project. It also works as a service label"},
			{apps.LabelFile, "/run/health", "does the same, and also reads this status file, in which the application reports its own health"},
			{route.LabelPort, "8000", "the port that the service's [routes lead to](routes.md#the-port); a change replaces the tasks. It also works as a service label"},
			{platform.ImageLabel, "linux/amd64", "the platform of a service's image; unset: the best one for each node"},
			{executor.LabelStopCommand, "/app/deregister", "runs in the container [before its stop signal](health/stopping.md): a shell line, or a JSON array"},
			{taskopts.Label, `{"shm_size":134217728}`, "the [options of `docker run`](compose-keys.md#options-of-the-container) that `satl compose` gives a service"},
			{jailPrefix + "PARAM", "true", "sets a [parameter of the jail](freebsd.md#limits-and-jail-parameters); refused on Linux"},
		},
		"services": {
			{policy.Label, policy.Production, "gives the service the [defaults of a Compose project](health/plain-services.md#choose-other-defaults), and `none` those of SatL and Swarm; unset: the cluster's setting applies"},
			{policy.LabelDerived, "eject,dns-vip", "satld lists here which settings it has filled in"},
			{facts.Label, "migration", "`satl compose` and satld record here what Docker's settings cannot express, such as that the service is a migration"},
			{healthcheck.LabelDrain, "5s", "how long a task keeps running between the end of its traffic and its [stop](health/stopping.md), at most " + display.Duration(maxDrain) + "; unset: until clients have stopped using the task"},
			{healthcheck.LabelFailOpen, "true", "while no task is healthy, all running tasks [get traffic](health/traffic.md)"},
			{healthcheck.LabelAppHealth, "true", "published ports [avoid the nodes](health/applications.md#keep-traffic-from-an-unhealthy-node) on which the service's application is unhealthy"},
			{healthcheck.LabelEject, "true", "a failing task [leaves traffic](health/broken-tasks.md#ejection) before its probe has found it unhealthy; unset: the cluster's setting applies"},
			{healthcheck.LabelKeepConnections, "true", "a task that is taken out of traffic keeps its [open connections and its address](health/broken-tasks.md#open-connections)"},
			{healthcheck.LabelReplaceParallelism, "1", "how many unhealthy tasks are [replaced](health/replacement.md) at a time; unset: half the number of serving tasks, and at least 1. A plain service has no limit, unless it fails open"},
			{healthcheck.LabelRequires, "db,cache", "failures [do not count](health/required-services.md) while one of these services is down. It also works as a container label"},
			{restart.LabelMaxDelay, "5m", "the restart delay [doubles](health/replacement.md) with each failure in a row, up to this time, which can be at most " + display.Duration(maxBackoff)},
			{restart.LabelResetAfter, "2m", "how long a task must run before the restart delay returns to its first value; unset: " + display.Duration(restart.DefaultResetAfter)},
			{healthcheck.LabelNotReady, "true", "the service's names [also lead to starting and unhealthy tasks](dns.md#peers-that-must-meet-before-they-are-healthy), for clusters whose members must find each other first"},
			{swarmspec.LabelNameVIP, "true", "the name resolves to the [virtual IP](addresses.md#virtual-ips)"},
			{route.Label, "shop.example.com", "serves the service under these [host names and paths](routes.md), with HTTPS. It also works as a container label"},
			{portaddr.Label, "127.0.0.1:5432:5432", "publishes these ports, separated by commas, [only on their addresses](addresses.md#ports-on-one-address); a change replaces the tasks"},
			{swarmspec.LabelProxyProtocol, "v2", "tells tasks their [clients' addresses](../guides/ports.md#client-addresses); a change replaces the tasks"},
			{traits.LabelCanaries, "1", "how many [canaries](canaries.md) an update starts beside the old tasks before it waits for your promotion. The value can also be `all`; unset: none"},
			{swarmspec.LabelCanaryTraffic, "none", "canaries get [no traffic](canaries.md#blue-green) until they are promoted; unset: `share`"},
			{swarmspec.LabelPromoteAfter, "10m", "[promotes](canaries.md#automatic-promotion) canaries that have passed every probe for this time; unset: you promote them yourself"},
			{depends.LabelAfter, "db,cache", "the service [starts](scheduling.md#start-order) only when these services are healthy. Its updates wait for the [jobs](jobs.md#migrations) among them"},
			{jobrun.LabelSchedule, "0 3 * * *", "runs a job [on a schedule](jobs.md#cron-jobs)"},
			{jobrun.LabelMissed, "skip", "leaves out scheduled runs that could not begin within a minute; unset: `run`"},
			{jobrun.LabelTimeout, "30m", "[stops a run](jobs.md#what-ends-a-run) of a job after this time; unset: no limit"},
			{orchestrator.LabelOverdue, "6h", "a job that runs for longer is [a problem](health/status.md#deadlines), but is not stopped; unset: `1h`"},
			{taskopts.LabelIgnored, "mac_address", "a deploy sets it, to list the [keys without effect](compose-keys.md#keys-without-effect)"},
			{replica.Label, "c47a09e1b2d3", "`satl compose` sets it, to identify a replica and its [anonymous volumes](compose.md#anonymous-volumes)"},
			{volumeapi.LabelShared, "true", "replicas run on one node and share their volumes; `satl compose` [sets it](compose-keys.md#keys-with-a-difference)"},
			{traits.LabelBindPlacement, "any", "lets tasks leave the node that has their [bind-mounted directories](volumes.md#bind-mounts)"},
			{orchestrator.LabelRebalance, "true", "[moves tasks](scheduling.md#moving-tasks-back-to-a-node) to nodes that have fewer of the service's tasks"},
		},
		"nodes": {
			{swarmspec.ReadyLabel, "false", "takes all tasks of the node [out of traffic](api.md#ready)"},
			{orchestrator.LabelDrainDeadline, "20m", "the time after which a [drain](scheduling.md#drains) stops the tasks that are left"},
		},
		"volumes": {
			{volume.LabelSchedule, "hourly:24,daily:7", "the schedule of [snapshots](volumes.md#snapshots)"},
			{volume.LabelBefore, "sync", "a shell command that runs in the volume's containers before each snapshot, clone and export. If the command fails, satld does not make the copy"},
			{volume.LabelAfter, "rm /tmp/frozen", "a shell command that runs afterwards, even if the snapshot has failed"},
			{volume.LabelTimeout, "1m", "the time limit of each command; unset: " + volume.DefaultHookTimeout.String()},
			{volumeapi.PlacementLabel, volumeapi.PlaceAnywhere, "tasks do not [return to the volume's node](scheduling.md#tasks-and-their-volumes). Use it for caches"},
		},
	} {
		rows := [][]string{{"Label", "For example", "Meaning"}}
		for _, l := range labels {
			missing = slices.DeleteFunc(missing, func(known string) bool { return known == strings.TrimSuffix(l[0], "PARAM") })
			if check := serviceLabels[l[0]]; check != nil && check(l[1]) != "" {
				t.Errorf("the example of %s %s", l[0], check(l[1]))
			}
			rows = append(rows, []string{"`" + l[0] + "`", "`" + l[1] + "`", l[2]})
		}
		testutil.CheckTable(t, "../../../docs/reference/labels.md", name, rows)
	}
	if len(missing) > 0 {
		t.Errorf("the tables lack %q", missing)
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package openapi

import (
	"reflect"

	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/api/types/volume"

	"satld/api/satl"
	"satld/internal/host/porthealth"
	"satld/internal/model/oneoff"
	"satld/internal/model/volumeapi"
)

// route is what the types cannot say about a request.
type route struct {
	request          string // the method, and the path after Prefix
	id               string // generated clients name a function after it, so it never changes
	summary, details string
	params           []parameter // besides the variables of the path
	in, out          body
	optional         bool // the request may have no body
	status           int  // of a success
	forBalancers     bool // HEAD and OPTIONS work too, and status 503 has the same body
}

// body is the body of a request or a response. The zero value is none.
type body struct {
	json   reflect.Type
	lines  bool     // each line is a value of that type
	binary []string // media types
}

func jsonOf[T any]() body { return body{json: reflect.TypeFor[T]()} }

func query(name, text string) parameter {
	return parameter{Name: name, In: "query", Description: text, Schema: typed("string")}
}

// repeated returns a parameter that a query can have several times.
func repeated(name, text string) parameter {
	return parameter{Name: name, In: "query", Description: text, Schema: listOf(typed("string"))}
}

func header(name, value string) parameter {
	return parameter{Name: name, In: "header", Required: true, Description: "Must be " + value + ".", Schema: typed("string")}
}

var (
	archive  = body{binary: []string{mediaTar}}
	backup   = body{binary: []string{mediaTar, mediaBinary}}
	progress = body{json: reflect.TypeFor[volumeapi.VolumeProgress](), lines: true}

	volumeNode = query("node", "Selects a node, if several have a volume of that name.")
)

// variables describes the variables of paths.
var variables = map[string]string{
	"service":  "A name, an ID or a unique prefix of an ID.",
	"node":     "A hostname, an ID or a unique prefix of an ID.",
	"task":     "A name such as web.1, an ID or a unique prefix of an ID.",
	"stack":    "The name of a stack.",
	"deploy":   "The ID of a deploy.",
	"app":      "The name of an application.",
	"volume":   "The name of a volume.",
	"snapshot": "The name of a snapshot.",
	"port":     "The number of a published port. For a port on one address, that comes first: 192.0.2.1:80.",
	"protocol": "tcp, udp or sctp.",
}

var routes = []route{
	{
		request: "GET /status", id: "status", summary: "Show which services are broken, since when and why",
		params: []parameter{repeated("service", "Selects a service, or the services of a stack.")},
		status: 200, out: jsonOf[satl.Status](),
	},
	{
		request: "GET /routing", id: "routing", summary: "Show whether the packet filters and gateways hold the rules of services",
		params: []parameter{repeated("service", "Selects a service. One that does not exist has no obstacles.")},
		status: 200, out: jsonOf[satl.Routing](),
	},
	{
		request: "GET /routing/ca", id: "routeCA", summary: "Show the CA that signs the private host names of routes",
		status: 200, out: jsonOf[satl.RouteCA](),
	},
	{
		request: "GET /incidents", id: "listIncidents", summary: "List the incidents",
		params: []parameter{
			query("since", "A duration, or a time in RFC 3339. The default is 24h."),
			repeated("service", "Selects a service, stack or node by name."),
		},
		status: 200, out: jsonOf[satl.Incidents](),
	},
	{
		request: "GET /availability", id: "availability", summary: "Show when services were up",
		params: []parameter{
			query("since", "A duration, or a time in RFC 3339. The default is 24h."),
			repeated("service", "Selects a service by name."),
		},
		status: 200, out: jsonOf[satl.Availability](),
	},

	{
		request: "GET /services/{service}", id: "inspectService", summary: "Show the effective healthcheck, the restart budget and the update",
		status: 200, out: jsonOf[satl.Service](),
	},
	{
		request: "GET /services/{service}/health", id: "serviceHealth", summary: "Show the health of each task",
		status: 200, out: jsonOf[satl.Health](),
	},
	{
		request: "POST /services/{service}/health/try", id: "tryProbes", summary: "Run the probes once",
		details: "The status is 200 even if a probe fails.",
		in:      jsonOf[satl.TryProbes](), optional: true, status: 200, out: jsonOf[satl.Trial](),
	},
	{
		request: "POST /services/{service}/run", id: "runCommand", summary: "Run a one-off command",
		details: "After status 101, both sides send the frames that docs/reference/api.md describes.",
		params:  []parameter{header("Connection", "Upgrade"), header("Upgrade", "tcp")},
		in:      jsonOf[oneoff.Request](), status: 101,
	},
	{
		request: "GET /services/{service}/history", id: "serviceHistory", summary: "Show the last hour of probe results, CPU, memory and deploys",
		status: 200, out: jsonOf[satl.History](),
	},
	{
		request: "GET /services/{service}/versions", id: "listVersions", summary: "List the versions, and why rollouts failed",
		status: 200, out: jsonOf[satl.Versions](),
	},
	{
		request: "GET /services/{service}/revisions", id: "listRevisions", summary: "List the revisions, oldest first",
		status: 200, out: jsonOf[[]satl.Revision](),
	},
	{
		request: "POST /services/{service}/rollback", id: "rollBackService", summary: "Roll back to a revision",
		details: "The status is 404 if satld no longer has the revision, and 409 if it is the current one.",
		in:      jsonOf[satl.RollbackService](), status: 200, out: jsonOf[swarm.ServiceUpdateResponse](),
	},
	{
		request: "POST /services/{service}/promote", id: "promoteCanaries", summary: "Promote the canaries",
		details: "The status is 409 if they cannot be promoted.",
		status:  200,
	},
	{
		request: "POST /services/{service}/preview", id: "previewUpdate", summary: "Show what an update would change, and store nothing",
		in: jsonOf[swarm.ServiceSpec](), status: 200, out: jsonOf[satl.Preview](),
	},
	{
		request: "POST /health/explain", id: "explainHealth", summary: "Show the effective healthcheck of a spec, and store nothing",
		in: jsonOf[swarm.ServiceSpec](), status: 200, out: jsonOf[satl.Explanation](),
	},
	{
		request: "POST /tasks/{task}/unready", id: "setTaskUnready", summary: "Withdraw a task from traffic",
		status: 200,
	},
	{
		request: "POST /tasks/{task}/ready", id: "setTaskReady", summary: "Let a task return to traffic",
		status: 200,
	},
	{
		request: "GET /tasks/{task}/top", id: "listTaskProcesses", summary: "List the processes of a task on any node",
		status: 200, out: jsonOf[satl.Processes](),
	},
	{
		request: "POST /tasks/{task}/signal", id: "signalTask", summary: "Send a signal to a task on any node",
		details: "The status is 409 if the task does not run.",
		in:      jsonOf[satl.TaskSignal](), status: 200,
	},
	{
		request: "POST /tasks/{task}/stop-override", id: "overrideTaskStop", summary: "Change for a while how a task would be stopped",
		details: "A stop that has begun can only get shorter.",
		in:      jsonOf[satl.StopOverride](), status: 200,
	},

	{
		request: "POST /stacks/warnings", id: "stackWarnings", summary: "List the warnings about a stack's services, and store nothing",
		in: jsonOf[satl.Stack](), out: jsonOf[satl.StackWarnings](), status: 200,
	},
	{
		request: "POST /stacks/check", id: "checkStack", summary: "Check that networks and services can be created, and store nothing",
		in: jsonOf[satl.Stack](), status: 204,
	},
	{
		request: "POST /stacks/{stack}/deploy", id: "deployStack", summary: "Create, update and remove services in one transaction",
		details: "Each service needs the label com.docker.stack.namespace, with the stack's name.",
		in:      jsonOf[satl.DeployStack](), status: 200, out: jsonOf[satl.StackDeployed](),
	},
	{
		request: "POST /stacks/{stack}/deploys", id: "startDeploy", summary: "Have the leader deploy services in the order of their dependencies",
		details: "Each service needs the label com.docker.stack.namespace, with the stack's name.",
		in:      jsonOf[satl.StartDeploy](), status: 200, out: jsonOf[satl.DeployStarted](),
	},
	{
		request: "GET /stacks/{stack}/deploys/{deploy}", id: "inspectDeploy", summary: "Return a running deploy, or one of the last ten",
		status: 200, out: jsonOf[satl.DeployStatus](),
	},
	{
		request: "GET /stacks/{stack}/releases", id: "listReleases", summary: "List the releases, oldest first",
		status: 200, out: jsonOf[[]satl.Release](),
	},
	{
		request: "POST /stacks/{stack}/rollback", id: "rollBackStack", summary: "Return all services to an earlier release",
		in: jsonOf[satl.RollbackStack](), optional: true, status: 200, out: jsonOf[satl.StackRolledBack](),
	},
	{
		request: "POST /secrets/match", id: "matchSecrets", summary: "List those of some secrets that have a given content",
		in: jsonOf[satl.SecretMatch](), status: 200, out: jsonOf[[]string](),
	},
	{
		request: "POST /secrets/find", id: "findSecrets", summary: "Show where texts quote some secrets, in order to mask them",
		in: jsonOf[satl.SecretSearch](), status: 200, out: jsonOf[[]satl.SecretQuotes](),
	},

	{
		request: "POST /nodes/{node}/unready", id: "setNodeUnready", summary: "Withdraw all tasks of a node from traffic",
		status: 200,
	},
	{
		request: "POST /nodes/{node}/ready", id: "setNodeReady", summary: "Let the tasks of a node return to traffic",
		status: 200,
	},
	{
		request: "POST /nodes/{node}/drain", id: "drainNode", summary: "Start a drain",
		in: jsonOf[satl.DrainNode](), optional: true, status: 200, out: jsonOf[satl.NodeDrain](),
	},
	{
		request: "GET /nodes/{node}/drain", id: "inspectDrain", summary: "Show the progress of a drain",
		status: 200, out: jsonOf[satl.NodeDrain](),
	},
	{
		request: "POST /reload", id: "reload", summary: "Apply changes of this node's configuration file",
		details: "The status is 409 if a setting is not in effect afterwards.",
		status:  204,
	},
	{
		request: "POST /shutdown", id: "shutDown", summary: "Prepare this node for a reboot",
		details: "The response comes once all containers have stopped.",
		params: []parameter{
			query("timeout", "The time limit, such as 75s. It must be 10s or more."),
			query("notice", "The time that load balancers get to notice the shutdown, such as 8s."),
		},
		status: 204,
	},
	{
		request: "GET /shutdown", id: "inspectShutdown", summary: "Show the progress of this node's shutdown",
		status: 200, out: jsonOf[satl.ShutdownProgress](),
	},
	{
		request: "GET /swarm/backup", id: "backUp", summary: "Back up the cluster",
		details: "An unencrypted backup is a tar archive, and has the header Satl-Warning.",
		status:  200, out: backup,
	},
	{
		request: "POST /swarm/backup", id: "backUpWithPassphrase", summary: "Back up the cluster with a passphrase",
		in: jsonOf[satl.BackupRequest](), optional: true, status: 200, out: backup,
	},

	{
		request: "GET /notifications", id: "inspectNotifications", summary: "Show the receivers, their last calls, the mutes and the open alarms",
		status: 200, out: jsonOf[satl.Notifications](),
	},
	{
		request: "PUT /notifications/webhook", id: "setWebhook", summary: "Set the webhook",
		in: jsonOf[satl.Webhook](), status: 204,
	},
	{
		request: "DELETE /notifications/webhook", id: "removeWebhook", summary: "Remove the webhook",
		status: 204,
	},
	{
		request: "PUT /notifications/heartbeat", id: "setHeartbeat", summary: "Set the heartbeat",
		in: jsonOf[satl.Heartbeat](), status: 204,
	},
	{
		request: "DELETE /notifications/heartbeat", id: "removeHeartbeat", summary: "Remove the heartbeat",
		status: 204,
	},
	{
		request: "POST /notifications/test", id: "testNotifications", summary: "Call both receivers once",
		details: "The status is 200 even if a call fails.",
		status:  200, out: jsonOf[satl.Deliveries](),
	},
	{
		request: "POST /notifications/mutes", id: "mute", summary: "Hold alarms back for a time",
		in: jsonOf[satl.MuteRequest](), status: 204,
	},
	{
		request: "DELETE /notifications/mutes", id: "unmute", summary: "End mutes",
		params: []parameter{repeated("service", "Selects a service or stack. Without it, all mutes end.")},
		status: 204,
	},

	{
		request: "GET /apps", id: "listApps", summary: "List the applications, with their health",
		status: 200, out: jsonOf[[]satl.App](),
	},
	{
		request: "GET /apps/{app}", id: "inspectApp", summary: "Show the health of an application",
		status: 200, out: jsonOf[satl.App](),
	},
	{
		request: "GET /apps/{app}/health", id: "checkApp", summary: "Answer 200 if an application is healthy, and otherwise 503",
		status: 200, out: jsonOf[satl.App](), forBalancers: true,
	},
	{
		request: "GET /ports/{port}/health", id: "checkTCPPort", summary: "Answer 200 if this node serves a TCP port, and otherwise 503",
		status: 200, out: jsonOf[porthealth.Verdict](), forBalancers: true,
	},
	{
		request: "GET /ports/{port}/{protocol}/health", id: "checkPort", summary: "Answer 200 if this node serves a port, and otherwise 503",
		status: 200, out: jsonOf[porthealth.Verdict](), forBalancers: true,
	},

	{
		request: "GET /volumes", id: "listVolumes", summary: "List the volumes of all nodes, with their users",
		details: "A worker knows only its own volumes.",
		status:  200, out: jsonOf[[]volumeapi.Volume](),
	},
	{
		request: "GET /volumes/{volume}", id: "inspectVolume", summary: "Show a volume in Docker's format",
		params: []parameter{volumeNode},
		status: 200, out: jsonOf[volume.Volume](),
	},
	{
		request: "DELETE /volumes/{volume}", id: "removeVolume", summary: "Remove a volume",
		params: []parameter{volumeNode, query("force", "If it is true, a missing volume is no error, and no leader needs to agree.")},
		status: 204,
	},
	{
		request: "GET /volumes/{volume}/snapshots", id: "listSnapshots", summary: "List the snapshots",
		params: []parameter{volumeNode},
		status: 200, out: jsonOf[[]satl.VolumeSnapshot](),
	},
	{
		request: "POST /volumes/{volume}/snapshots", id: "takeSnapshot", summary: "Take a snapshot",
		params: []parameter{volumeNode},
		in:     jsonOf[satl.SnapshotVolume](), status: 201, out: jsonOf[satl.VolumeSnapshot](),
	},
	{
		request: "DELETE /volumes/{volume}/snapshots/{snapshot}", id: "removeSnapshot", summary: "Remove a snapshot",
		params: []parameter{volumeNode},
		status: 204,
	},
	{
		request: "POST /volumes/{volume}/clone", id: "cloneVolume", summary: "Copy a volume or a snapshot to a new volume",
		params: []parameter{volumeNode},
		in:     jsonOf[satl.CloneVolume](), status: 201, out: jsonOf[volumeapi.Volume](),
	},
	{
		request: "POST /volumes/{volume}/update", id: "updateVolume", summary: "Change labels and options",
		params: []parameter{volumeNode},
		in:     jsonOf[satl.UpdateVolume](), status: 200, out: jsonOf[volumeapi.Volume](),
	},
	{
		request: "POST /volumes/{volume}/move", id: "moveVolume", summary: "Move a volume to another node",
		details: "The response has a JSON object on each line. The last one has Done or Error. If you disconnect before the volume has moved, it stays where it was.",
		params:  []parameter{volumeNode},
		in:      jsonOf[satl.MoveVolume](), status: 200, out: progress,
	},
	{
		request: "POST /volumes/{volume}/rollback", id: "rollBackVolume", summary: "Return a volume to a snapshot",
		details: "The response has a JSON object on each line. The last one has Done or Error.",
		params:  []parameter{volumeNode},
		in:      jsonOf[volumeapi.RollbackVolume](), status: 200, out: progress,
	},
	{
		request: "GET /volumes/{volume}/export", id: "exportVolume", summary: "Return the files as a tar archive",
		params: []parameter{volumeNode, query("snapshot", "Selects a snapshot instead of the present data.")},
		status: 200, out: archive,
	},
	{
		request: "POST /volumes/{volume}/import", id: "importVolume", summary: "Create a volume from a tar archive",
		params: []parameter{query("node", "The node that gets the volume."), repeated("label", "A label, as KEY=VALUE."), repeated("option", "A driver option, as KEY=VALUE.")},
		in:     archive, status: 201, out: jsonOf[volumeapi.Volume](),
	},
}

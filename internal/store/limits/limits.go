// SPDX-License-Identifier: BSD-2-Clause

// Package limits bounds what requests can make a manager keep in memory.
//
// SwarmKit's store returns a deep copy for each read, and its components and clients' lists
// read all tasks at once, so a manager needs many times the size of what it stores. The defaults are
// chosen for a manager with 2 GiB. docs/reference/limits.md lists them.
package limits

import (
	"fmt"

	"github.com/docker/go-units"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Limit is a named bound on a size.
type Limit struct {
	Name  string
	Bytes int64
	flag  string // of satld that changes it, if any
}

// Requests that would exceed one of these limits are refused.
var (
	// ServiceSpec bounds the spec of a service.
	ServiceSpec = Limit{Name: "service spec", Bytes: 1 << 20}
	// ObjectSpec bounds any other spec, without the data of a secret or config.
	ObjectSpec = Limit{Name: "object spec", Bytes: 256 << 10}
	// Templates bounds what the templates of a service, secret or config can produce.
	Templates = Limit{Name: "template output", Bytes: 16 << 20}
	// TaskFiles bounds the secrets and configs of one task, with their templates expanded.
	TaskFiles = Limit{Name: "files of a task", Bytes: 32 << 20}
	// Networks bounds all networks. A node has a copy of each, and must fit into a raft entry.
	Networks = Limit{Name: "networks", Bytes: 8 << 20}
	// Payloads bounds all secrets and configs.
	Payloads = Limit{Name: "secrets and configs", Bytes: 64 << 20}
)

// These limits bound what grows without a request.
var (
	// Reports bounds the reports of all failed rollouts. The oldest are deleted.
	Reports = Limit{Name: "failure reports", Bytes: 16 << 20}
	// Revisions bounds the revisions of all services, without the current and stable ones. The oldest are deleted.
	Revisions = Limit{Name: "earlier revisions", Bytes: 32 << 20}
	// LogBacklog bounds the output of other nodes that the leader holds for one reader. The nodes wait.
	LogBacklog = Limit{Name: "log backlog", Bytes: 256 << 10}
)

// ServiceTasks bounds the replicas of a service and the completions of a job.
const ServiceTasks = 10_000

// ServiceRevisions is how many revisions a service keeps.
const ServiceRevisions = 10

// StackReleases is how many releases a stack keeps.
const StackReleases = 10

// These limits bound what a node's clients read at a time.
const (
	// LogReaders bounds the open logs of containers. Each takes up to about 200 KiB.
	LogReaders = 2000
	// MetricsReaders bounds the requests for metrics.
	MetricsReaders = 64
)

// String describes the limit for messages.
func (l Limit) String() string {
	text := fmt.Sprintf("the limit %q of %s", l.Name, format(l.Bytes))
	if l.flag != "" {
		text += " (see satld " + l.flag + ")"
	}
	return text
}

// Check returns an error with codes.InvalidArgument if size exceeds the limit.
func (l Limit) Check(what string, size int64) error { return l.CheckChange(what, 0, size) }

// CheckChange is like Check, but accepts a size that does not grow, so that what older versions
// have stored can be reduced step by step.
func (l Limit) CheckChange(what string, before, after int64) error {
	if after <= max(l.Bytes, before) {
		return nil
	}
	return status.Errorf(codes.InvalidArgument, "%s would take %s, more than %v", what, format(after), l)
}

func format(bytes int64) string { return units.BytesSize(float64(bytes)) }

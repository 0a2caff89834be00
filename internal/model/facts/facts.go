// SPDX-License-Identifier: BSD-2-Clause

// Package facts has what satld knows about a service beyond Docker's settings, as one typed Record. No other package
// reads or writes its stored forms.
//
// Label holds the facts that must outlast a change of any setting. Releases up to 0.7.0 have written some of them as marks
// in other settings, and each such mark has one reader here. Stopped and Filled are stored in their released forms
// alone: earlier clients and managers edit these, so a second copy could only disagree.
//
// Rules: docs/reference/compose.md and docs/reference/health/defaults.md.
package facts

import (
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/policy"
)

// Label is satld's own record on a service, and no setting. It lists items that are separated by commas.
const Label = "satl.facts"

// The items of Label.
const (
	itemCompose       = "compose"
	itemMigration     = "migration"
	itemMayComplete   = "may-complete"
	itemDockerTimes   = "docker-times"
	itemOneByOne      = "one-by-one"
	itemNoParallelism = "no-parallelism" // only in requests
	prefixKept        = "kept-"          // a number follows
	prefixUnset       = "unset-"         // the name of a setting follows
)

// Record has the facts about a service.
type Record struct {
	// Compose means that `satl compose` has deployed it, and that it is no job. Clients up to 0.6.0 do not say so.
	Compose bool
	// Migration means that other services of its Compose project wait for its completion. The labels of these cannot
	// tell that, because a deploy writes them after the migration has completed.
	Migration bool
	// MayComplete means that its Compose file has no key restart, and describes no server. See BriefRun.
	MayComplete bool
	// DockerTimes means that its healthcheck was written for Docker's default times.
	DockerTimes bool
	// OneByOne means that the user has set a parallelism of 1 for updates or rollbacks. That is also the value of an unset one.
	OneByOne bool
	// HasClients means that its Compose file gives it the key expose, or a dependent service, which a deploy may write after it.
	HasClients bool
	// External has the volumes that its Compose or stack file declares as external. No task creates them.
	External Sources
	// Stopped means that it is scaled to 0, or that `satl compose stop` has stopped it in another way.
	Stopped bool
	// Kept is how many replicas it had before `satl compose stop`, which keeps their containers. A global service has 1.
	// It is 0 unless it was stopped in that way.
	Kept uint64
	// Filled is policy.Policy.Derived.
	Filled policy.Settings
	// Unset has the other settings that have a value although the user has given none, such as those that the store cannot leave unset.
	Unset policy.Settings
}

// Unset returns Record.Unset from the labels of a service.
func Unset(labels map[string]string) policy.Settings {
	return policy.Listed(labels[Label], prefixUnset)
}

// Unchosen returns Record.Filled and Record.Unset from the labels of a service.
func Unchosen(labels map[string]string) policy.Settings {
	return policy.Of(labels).Derived | Unset(labels)
}

// OfRequest returns the record of a spec of Docker's API.
func OfRequest(spec *swarm.ServiceSpec) Record {
	return Record{
		Compose:     OfCompose(spec.Labels),
		Migration:   IsMigration(spec.Labels),
		MayComplete: requestedPolicy(spec.TaskTemplate.RestartPolicy).mayComplete(spec.Labels),
		DockerTimes: DockerTimes(spec.Labels),
		OneByOne:    OneByOne(spec.Labels),
		HasClients:  HasClients(spec.Labels),
		External:    requestExternal(spec),
		Stopped:     requestStopped(spec),
		Kept:        requestKept(spec),
		Filled:      policy.Of(spec.Labels).Derived,
		Unset:       Unset(spec.Labels),
	}
}

// OfCompose returns Record.Compose from the labels of a service, or a task's copy of them.
func OfCompose(labels map[string]string) bool { return lists(labels[Label], itemCompose) }

// MarkCompose adds Record.Compose to labels, which must not be nil.
func MarkCompose(labels map[string]string) { labels[Label] = withItem(labels[Label], itemCompose) }

// OneByOne returns Record.OneByOne from the labels of a service.
func OneByOne(labels map[string]string) bool { return lists(labels[Label], itemOneByOne) }

// StateOneByOne tells the daemon whether a parallelism of 1 in a request is the user's. Only the client can know.
func StateOneByOne(spec *swarm.ServiceSpec, chosen bool) {
	if !HasParallelismOne(spec) || OneByOne(spec.Labels) {
		return
	}
	item := itemNoParallelism
	if chosen {
		item = itemOneByOne
	}
	addItem(spec, item)
}

// addItem adds an item to Label, unless that lists it.
func addItem(spec *swarm.ServiceSpec, item string) {
	putLabel(spec, Label, withItem(spec.Labels[Label], item))
}

func withItem(list, item string) string {
	if lists(list, item) {
		return list
	}
	return strings.TrimPrefix(list+","+item, ",")
}

// DeniesOneByOne reports whether a client has stated that the user has set no parallelism of 1. Settle drops that statement.
func DeniesOneByOne(spec *swarm.ServiceSpec) bool {
	return lists(spec.Labels[Label], itemNoParallelism)
}

// HasParallelismOne reports whether the settings of updates or rollbacks have a parallelism of 1.
func HasParallelismOne(spec *swarm.ServiceSpec) bool {
	isOne := func(c *swarm.UpdateConfig) bool { return c != nil && c.Parallelism == 1 }
	return isOne(spec.UpdateConfig) || isOne(spec.RollbackConfig)
}

// Settle writes the record into a spec that is about to be stored, in all its forms. So it restores the marks that a change
// of a setting has overwritten, and removes those that it would turn into settings. stored is the spec so far, or nil.
// mixed means that a manager runs release 0.7.0.
func (r Record) Settle(spec *swarm.ServiceSpec, stored *api.ServiceSpec, mixed bool) {
	r.PutLabels(spec)
	if r.Stopped {
		keepStopped(spec)
	}
	settleWindow(spec.TaskTemplate.RestartPolicy, r.MayComplete, stored, mixed)
}

// ChooseRestart records that the user has set the restart condition in an update. Only the client can tell if it keeps its value.
func ChooseRestart(spec *swarm.ServiceSpec) {
	if r := OfRequest(spec); r.MayComplete {
		r.MayComplete = false
		putWindowMark(spec.TaskTemplate.RestartPolicy, false)
		r.PutLabels(spec)
	}
}

// PutLabels writes Label and policy.LabelDerived.
func (r Record) PutLabels(spec *swarm.ServiceSpec) {
	var items []string
	if r.Compose {
		items = append(items, itemCompose)
	}
	if r.Migration {
		items = append(items, itemMigration)
	}
	if r.MayComplete {
		items = append(items, itemMayComplete)
	}
	if r.DockerTimes {
		items = append(items, itemDockerTimes)
	}
	if r.OneByOne {
		items = append(items, itemOneByOne)
	}
	if r.HasClients {
		items = append(items, itemHasClients)
	}
	if r.External != "" {
		items = append(items, string(r.External))
	}
	if r.Kept > 0 {
		items = append(items, prefixKept+strconv.FormatUint(r.Kept, 10))
	}
	for _, name := range r.Unset.Names() {
		items = append(items, prefixUnset+name)
	}
	putLabel(spec, Label, strings.Join(items, ","))
	putLabel(spec, policy.LabelDerived, r.Filled.String())
}

// putLabel sets a label, or removes it if the value is "".
func putLabel(spec *swarm.ServiceSpec, name, value string) {
	if value == "" {
		delete(spec.Labels, name)
		return
	}
	if spec.Labels == nil {
		spec.Labels = map[string]string{}
	}
	spec.Labels[name] = value
}

// IsNote reports whether a label only holds facts that change no task, and that differ between releases for an unchanged file.
func IsNote(label, value string) bool {
	return label == Label || label == policy.LabelDerived && value == dockerTimesMark
}

// lists reports whether a list that is separated by commas has an item.
func lists(list, item string) bool {
	for listed := range strings.SplitSeq(list, ",") {
		if listed == item {
			return true
		}
	}
	return false
}

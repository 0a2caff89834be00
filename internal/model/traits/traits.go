// SPDX-License-Identifier: BSD-2-Clause

// Package traits describes a service: which data a replica has, what it holds exclusively, whether it runs once, and
// whether two of its tasks may overlap. Describe draws these conclusions, and all other code only reads them. It needs
// neither the store nor a leader, so clients and nodes call it too.
//
// Rules: docs/reference/volumes.md.
package traits

import (
	"maps"
	"slices"
	"strconv"

	"satld/internal/model/facts"
	"satld/internal/model/policy"
	"satld/internal/model/replica"
	"satld/internal/model/route"
	"satld/internal/model/taskopts"
)

// Description is what follows from a service's spec, and from what nodes have seen.
type Description struct {
	Data     []Data
	Scratch  []string // the targets of unnamed volumes that may have data, and that no replica keeps
	Keeps    bool     // each replica keeps its unnamed volumes, from the start of its next task on
	Holds    []Hold   // the reasons for Overlap
	Overlap  Overlap
	Order    Order
	Lifetime Lifetime
	Single   bool // it has at most one replica
	Members  bool // each replica has data of its own, so they may be one replicated database
	Recovers bool // its start gets the time of a database
	Offered  bool // its spec says that it has clients
	// NoClients is why satld stops a single replica first although its tasks could overlap. An overlap would
	// save no request, and would run a bot or a scheduler twice.
	NoClients NoClients
	// Singleton means that the update settings of a single replica say stop-first, so the user may rely on one copy.
	Singleton bool
}

// NoClients is the evidence that a service has no clients.
type NoClients int

// The kinds of evidence.
const (
	MayHaveClients NoClients = iota
	NoListener
	NoDependent // nor does it publish or expose a port; it may listen only for metrics
)

// Hold is something that two tasks cannot safely have at the same time.
type Hold struct {
	Kind HoldKind
	Name string // for people
}

// HoldKind is the kind of a Hold.
type HoldKind int

// The kinds of holds.
const (
	WritesVolume HoldKind = iota
	WritesUnnamed
	WritesPath // in doubt it is data: a single file may be a database
	HostPort
	HostNetwork
	Device    // many take one user
	NodeLimit // there may be no room for one more replica
	FixedAddress
)

// Overlap says whether a task and its successor can safely run at the same time.
type Overlap int

// The values of Overlap, from the least to the most restricted.
const (
	Freely Overlap = iota
	OnOtherNodes
	Never
)

// Order says whether an update lets them overlap, and who has decided that.
type Order int

// The orders.
const (
	UnknownOrder Order = iota // a task does not carry it
	StopFirst
	DerivedStartFirst
	ChosenStartFirst // by the user, also with canaries; it overrules Overlap
)

// Describe returns the description of a service. It is a pure function.
func Describe(spec Spec, seen Seen) Description {
	if !spec.KeepsUnnamed() {
		seen.Unnamed = nil // its next task does not get them
	}
	d := Description{Data: dataOf(spec, seen), Lifetime: lifetimeOf(spec, seen), Single: !spec.Several}
	d.Scratch, d.Keeps = scratchOf(spec, seen), spec.KeepsUnnamed()
	hold := func(kind HoldKind, name string, overlap Overlap) {
		d.Holds, d.Overlap = append(d.Holds, Hold{kind, name}), max(d.Overlap, overlap)
	}
	for _, data := range d.Data {
		switch {
		case !data.Exclusive():
		case data.Kind == Volume:
			hold(WritesVolume, data.String(), Never)
		case data.Kind == Unnamed:
			hold(WritesUnnamed, data.String(), Never)
		case data.Place == OnNode:
			hold(WritesPath, data.String(), Never)
		default:
			hold(WritesPath, data.String(), OnOtherNodes)
		}
	}
	if spec.HostPort != 0 { // no other node may have it free
		hold(HostPort, strconv.FormatUint(uint64(spec.HostPort), 10), Never)
	}
	if spec.FixedAddress != "" {
		hold(FixedAddress, spec.FixedAddress, Never)
	}
	if seen.HostNetwork {
		hold(HostNetwork, "", OnOtherNodes)
	}
	if options, _ := taskopts.Of(spec.ContainerLabels); len(options.Devices) > 0 { // the API refuses invalid ones
		hold(Device, options.Devices[0].PathOnHost, OnOtherNodes)
	}
	if spec.PerNode > 0 {
		hold(NodeLimit, strconv.FormatUint(spec.PerNode, 10), OnOtherNodes)
	}
	d.Order, d.Recovers = d.orderOf(spec), policy.Of(spec.Labels).Derived.Has(policy.Recovery)
	if d.Order == DerivedStartFirst && d.Single && seen.NoListener {
		d.Order, d.NoClients = StopFirst, NoListener
	}
	d.Offered = spec.Publishes || route.In(spec.Labels) || facts.HasClients(spec.Labels)
	d.Singleton = d.Single && d.Order == StopFirst && spec.UpdateSettings
	d.Members = d.hasMembers(spec)
	return d
}

// DescribeStarted is Describe for the time after the start of the next task, which claims the Scratch of its replica.
// These volumes have no name yet.
func DescribeStarted(spec Spec, seen Seen) Description {
	d := Describe(spec, seen)
	if !d.Keeps || d.Lifetime.IsJob() {
		return d
	}
	unnamed := replica.Volumes{}
	maps.Copy(unnamed, seen.Unnamed)
	for _, target := range d.Scratch {
		unnamed[target] = ""
	}
	seen.Unnamed = unnamed
	return Describe(spec, seen)
}

// NeedsDependent reports whether the tasks of a single replica overlap only if another service depends on it. Describe
// assumes that one does, because it does not see the others.
func (d Description) NeedsDependent() bool {
	return d.Order == DerivedStartFirst && d.Single && !d.Offered
}

// WithoutDependent returns the description of a service that needs a dependent, and has none.
func (d Description) WithoutDependent() Description {
	d.Order, d.NoClients, d.Singleton = StopFirst, NoDependent, true
	return d
}

func (d Description) orderOf(spec Spec) Order {
	switch {
	case spec.StartFirst == nil:
		return UnknownOrder
	case d.Lifetime == Migration: // a run waits for the end of the one before it
		return StopFirst
	case d.MustStopFirst():
		return StopFirst
	case spec.asksForOverlap():
		return ChosenStartFirst
	case !*spec.StartFirst:
		return StopFirst
	}
	return DerivedStartFirst
}

// asksForOverlap reports whether the user is known to want a task and its successor to run at the same time.
func (s Spec) asksForOverlap() bool {
	if s.StartFirst == nil {
		return false
	}
	return s.Labels[LabelCanaries] != "" || *s.StartFirst && !policy.Of(s.Labels).Derived.Has(policy.UpdateOrder)
}

// KeepsUnnamed reports whether the tasks get a replica.ID, by which they pass their unnamed volumes on.
func (s Spec) KeepsUnnamed() bool {
	id := replica.In(s.Labels) // a restore writes a derived one there
	ofProject := id.IsGiven() || id != "" && facts.OfCompose(s.Labels)
	return ofProject || !s.JobMode && !s.asksForOverlap()
}

// Held returns the first hold of one of the kinds.
func (d Description) Held(kinds ...HoldKind) (Hold, bool) {
	return first(d.Holds, func(h Hold) bool { return slices.Contains(kinds, h.Kind) })
}

// Has reports whether there is a hold of a kind.
func (d Description) Has(kind HoldKind) bool {
	_, held := d.Held(kind)
	return held
}

// Written returns the first data that has room for one writer only.
func (d Description) Written() (Data, bool) { return first(d.Data, Data.Exclusive) }

// Anchor returns the first data that keeps a task on its node.
func (d Description) Anchor() (Data, bool) {
	return first(d.Data, func(data Data) bool { return data.Place == OnNode })
}

// Pinned reports whether a task's successor must wait for its node: for an Anchor, or for a fixed address.
func (d Description) Pinned() bool {
	_, anchored := d.Anchor()
	return anchored || d.Has(FixedAddress)
}

// Roams reports whether a task writes to a volume that its successor can mount on another node.
func (d Description) Roams() bool { return d.Has(WritesVolume) && !d.Pinned() }

// Stores reports whether a task looks like a database: it writes to more than single files, wherever they are.
func (d Description) Stores() bool {
	return slices.ContainsFunc(d.Data, func(data Data) bool { return data.Writable() && data.Kind != File })
}

// AllowsStandIn reports whether a successor may start on any node while the task runs.
func (d Description) AllowsStandIn() bool { return d.Overlap != Never && !d.Pinned() }

// MustStopFirst reports whether a task has what overrules the order in its spec: data that the user may not know of,
// or a fixed address.
func (d Description) MustStopFirst() bool { return d.Has(WritesUnnamed) || d.Has(FixedAddress) }

// KeepsReplica reports whether the service may be given a new replica.ID. One that it has outlasts any setting.
func (d Description) KeepsReplica() bool { return d.Lifetime != JobMode && d.Order != ChosenStartFirst }

func first[T any](all []T, fits func(T) bool) (found T, ok bool) {
	if i := slices.IndexFunc(all, fits); i >= 0 {
		return all[i], true
	}
	return found, false
}

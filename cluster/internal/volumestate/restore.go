// SPDX-License-Identifier: BSD-2-Clause

package volumestate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/dockerlabel"
	"satld/internal/model/replica"
	"satld/internal/model/traits"
	"satld/internal/model/volumeapi"
	"satld/internal/store/records"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
	"satld/internal/util/nested"
)

// Offer is a mark on a copy of a volume that no task has written to. A new service continues the replica that it names.
type Offer struct {
	replica.Mark
	Project string // that the copy belongs to
	// Declined says that the service has run without this unnamed volume. So neither a test of a backup nor an
	// outdated volume in one takes the place of the data after a later `down`.
	Declined bool `json:",omitempty"`
}

// offersIn returns the offers in the labels of a volume.
func offersIn(labels map[string]string) (offers []Offer) {
	for _, m := range replica.MarksIn(labels) {
		if m.Copied != 0 {
			offers = append(offers, Offer{Mark: m, Project: cmp.Or(labels[dockerlabel.Stack], m.Stack)})
		}
	}
	return offers
}

// judgeOffers returns the reported offers of a volume, with Declined set. stored are those of the last report.
func judgeOffers(tx store.ReadTx, v Reported, stored []Offer) (offers []Offer, _ error) {
	for _, o := range v.Offers {
		o.Declined = true
		if !slices.Contains(stored, o) {
			var err error
			if o.Declined, err = runsWithout(tx, o, v.Name); err != nil {
				return nil, err
			}
		}
		offers = append(offers, o)
	}
	return offers, nil
}

// runsWithout reports whether the service of an offer exists, and has not got the offered unnamed volume.
func runsWithout(tx store.ReadTx, o Offer, name string) (bool, error) {
	if o.Target == "" {
		return false, nil
	}
	for s := range storepeek.EachService(tx) {
		if task := composeTask(&s.Spec); task.Stack == o.Project && task.Is(o.Key) {
			u, err := unnamedOf(tx, replica.OfService(s.ID, s.Spec.Annotations.Labels).Numbered(o.Replica.Number()))
			return u.Volumes()[o.Target] != name, err
		}
	}
	return false, nil
}

func composeTask(spec *api.ServiceSpec) replica.Task {
	labels := spec.Annotations.Labels
	return replica.Task{Stack: labels[dockerlabel.Stack], Service: spec.Annotations.Name, Key: labels[replica.LabelKey]}
}

// Restoration is what a new service gets from copies of volumes. The zero value is nothing.
type Restoration struct {
	service string
	from    replica.Mark // the latest among the copies, with the ID of its service
	taken   bool         // the ID may still be needed by the original, so the service gets another
	unnamed map[replica.ID]replica.Volumes

	ownHostname bool // the spec sets one
}

// FindRestoration returns what the copies in the cluster offer to a service that is about to be created.
func FindRestoration(tx store.ReadTx, spec *api.ServiceSpec) (Restoration, error) {
	if spec.GetReplicated() == nil {
		return Restoration{}, nil
	}
	offers, err := offersTo(tx, spec)
	if err != nil {
		return Restoration{}, err
	}
	if len(offers) == 0 {
		return Restoration{}, nil
	}
	// A backup of all volumes also has those that a replica has left behind. Each task renews the marks on its own.
	latest := offers[len(offers)-1].Mark
	latest.Replica = latest.Replica.First()
	r := Restoration{service: spec.Annotations.Name, from: latest, unnamed: map[replica.ID]replica.Volumes{}}
	if c := spec.Task.GetContainer(); c != nil {
		r.ownHostname = c.Hostname != ""
	}
	for _, o := range offers {
		if o.Replica.First() != latest.Replica || o.Target == "" {
			continue
		}
		if o.hasNamesake { // tasks find a volume by its name, and the other one may be the original
			return Restoration{}, fault.Conflict("several nodes have a volume %s, which is the unnamed one at %s: "+
				"remove the imported one with `satl volume rm --node NODE`, and import it under another name", o.volume, o.Target)
		}
		nested.Put(r.unnamed, o.Replica, o.Target, o.volume)
	}
	r.taken = HasReplica(tx, latest.Replica)
	if latest.Stack != composeTask(spec).Stack { // a rollback or a restore can bring the original back
		r.taken = r.taken || HasUnnamed(tx, latest.Replica) || stackExists(tx, latest.Stack)
	}
	return r, nil
}

type locatedOffer struct {
	Offer
	volume      string
	hasNamesake bool // on another node
}

// offersTo returns the offers for a new service, the most recently used last. Those of volumes that it mounts
// by name have no Target.
func offersTo(tx store.ReadTx, spec *api.ServiceSpec) (offers []locatedOffer, _ error) {
	all, err := readOffers(tx)
	if err != nil {
		return nil, err
	}
	task, named := composeTask(spec), traits.OfService(spec).Volumes()
	for _, o := range all {
		byName := slices.ContainsFunc(named, func(m api.Mount) bool { return mountsAs(m, task.Service, o.volume) })
		if byName {
			o.Target = ""
		}
		asUnnamed := o.Target != "" && o.Project == task.Stack && !o.Declined
		if task.Is(o.Key) && (byName || asUnnamed) {
			offers = append(offers, o)
		}
	}
	slices.SortFunc(offers, func(a, b locatedOffer) int {
		return cmp.Or(cmp.Compare(a.Used, b.Used), cmp.Compare(a.Copied, b.Copied), strings.Compare(a.volume, b.volume))
	})
	return offers, nil
}

func readOffers(tx store.ReadTx) (offers []locatedOffer, _ error) {
	nodesWith := map[string]int{}
	for n := range storepeek.EachNode(tx) {
		report, err := records.Get[nodeVolumes](tx, n.ID)
		if err != nil {
			return nil, err
		}
		for _, v := range report.Volumes {
			nodesWith[v.Name]++
			for _, o := range v.Offers {
				offers = append(offers, locatedOffer{Offer: o, volume: v.Name})
			}
		}
	}
	for i, o := range offers {
		offers[i].hasNamesake = nodesWith[o.volume] > 1
	}
	return offers, nil
}

func mountsAs(m api.Mount, service, volume string) bool {
	return volumeapi.SourceMatches(volumeapi.ForService(m.Source, service), volume)
}

// IdentifyByName gives the replica of a new service that writes to a bind mount an ID that follows from its name. A copy
// of a directory has no marks, so only then does a restored service get its hostname back. An ID that has unnamed
// volumes is not used again: `down` leaves these behind, and their marks have the hostname.
func IdentifyByName(tx store.ReadTx, spec *api.ServiceSpec) {
	task := composeTask(spec)
	if replica.In(spec.Annotations.Labels) == "" || task.Stack == "" || !traits.OfService(spec).Has(traits.WritesPath) {
		return
	}
	if id := task.StableID(); !HasReplica(tx, id) && !HasUnnamed(tx, id) {
		spec.Annotations.Labels = id.Put(spec.Annotations.Labels)
	}
}

// HasReplica reports whether a service has an ID.
func HasReplica(tx store.ReadTx, id replica.ID) bool {
	for s := range storepeek.EachService(tx) {
		if replica.OfService(s.ID, s.Spec.Annotations.Labels) == id {
			return true
		}
	}
	return false
}

func stackExists(tx store.ReadTx, stack string) bool {
	for s := range storepeek.EachService(tx) {
		if s.Spec.Annotations.Labels[dockerlabel.Stack] == stack {
			return true
		}
	}
	return false
}

// Apply gives the spec its ID, and its replicas their unnamed volumes. Nothing reserves the ID until the service is created.
func (r Restoration) Apply(tx store.Tx, spec *api.ServiceSpec) error {
	id := r.from.Replica
	if id == "" || r.taken && len(r.unnamed) == 0 {
		return nil
	}
	if r.taken {
		id = replica.NewID()
	}
	spec.Annotations.Labels = id.Put(spec.Annotations.Labels)
	for former, volumes := range r.unnamed {
		u, err := unnamedOf(tx, id.Numbered(former.Number()))
		if err != nil {
			return err
		}
		for _, target := range slices.Sorted(maps.Keys(volumes)) {
			u = u.restored(volumes[target], target)
		}
		if err := records.Put(tx, unnamedKind, u.Replica.Record(), u); err != nil {
			return err
		}
	}
	return nil
}

// Notes tells the user what the service gets.
func (r Restoration) Notes() (notes []string) {
	switch {
	case r.from.Replica == "", r.ownHostname:
	case r.taken:
		notes = append(notes, fmt.Sprintf("service %s starts on a copy of the data of %s in project %s, but with a hostname of its own: "+
			"if the data is stored under the hostname, as RabbitMQ's is, add `hostname: %s` to the service", r.service, r.from.Key, r.from.Stack, r.from.Replica))
	default:
		notes = append(notes, fmt.Sprintf("service %s starts on restored data, and gets its hostname %s back", r.service, r.from.Replica))
	}
	for _, id := range slices.Sorted(maps.Keys(r.unnamed)) {
		for _, target := range slices.Sorted(maps.Keys(r.unnamed[id])) {
			notes = append(notes, fmt.Sprintf("service %s gets the imported volume %s at %s", r.service, r.unnamed[id][target], target))
		}
	}
	return notes
}

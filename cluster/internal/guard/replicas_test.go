// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/internal/volumestate"
	"satld/internal/model/replica"
	"satld/internal/model/stacks"
)

// deployReplica deploys one service with an ID.
func (s shop) deployReplica(image string, id replica.ID, force uint64, mounts ...api.Mount) {
	s.Helper()
	spec := specsOf(image)[0]
	spec.Annotations.Labels, spec.Task.ForceUpdate = id.Put(spec.Annotations.Labels), force
	spec.Task.GetContainer().Mounts = mounts
	s.must(s.send(stacks.Step{}, []*api.ServiceSpec{spec}))
	s.settle()
}

func (s shop) replicaOf(name string) replica.ID {
	return replica.In(s.service(name).Spec.Annotations.Labels)
}

func TestRollbackKeepsARenewedReplica(t *testing.T) {
	for name, rollBack := range map[string]func(shop){
		"stack":           func(s shop) { s.rollBack(2) },
		"service":         func(s shop) { s.revert("db") },
		"removed service": func(s shop) { s.deploy(stacks.Step{Remove: []string{"db"}}, "web:2"); s.rollBack(2) },
	} {
		t.Run(name, func(t *testing.T) {
			s, renewed := newShop(t), replica.NewID()
			s.deployReplica("db:1", replica.NewID(), 0)
			s.deployReplica("db:2", renewed, 1)
			rollBack(s)
			if got, image := s.replicaOf("db"), s.service("db").Spec.Task.GetContainer().Image; got != renewed || image != "db:1" {
				t.Errorf("got replica %s with %s, want %s with db:1", got, image, renewed)
			}
		})
	}
}

func TestNewServiceContinuesAnImportedReplica(t *testing.T) {
	saved, own := replica.NewID(), replica.NewID()
	data := api.Mount{Type: api.MountTypeVolume, Source: "data", Target: "/data"}
	for name, c := range map[string]struct {
		stack, key string // of the mark
		mounts     []api.Mount
		force      uint64
		inUse      bool
		want       replica.ID
	}{
		"restore":                    {stack: "shop", key: "db", mounts: []api.Mount{data}, want: saved},
		"under a new project":        {stack: "store", key: "db", mounts: []api.Mount{data}, want: saved},
		"beside the original":        {stack: "store", key: "db", mounts: []api.Mount{data}, inUse: true, want: own},
		"renewal":                    {stack: "shop", key: "db", mounts: []api.Mount{data}, force: 1, want: own},
		"another service's data":     {stack: "shop", key: "files", mounts: []api.Mount{data}, want: own},
		"a copy that is not mounted": {stack: "shop", key: "db", want: own},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShop(t)
			if c.inUse {
				s.deployReplica("original:1", saved, 0)
			}
			s.write(func(tx store.Tx) error { return store.CreateNode(tx, &api.Node{ID: "n1"}) })
			offer := volumestate.Offer{Mark: replica.Mark{Stack: c.stack, Key: c.key, Replica: saved, Copied: 1}, Project: c.stack}
			report := volumestate.Report{Volumes: []volumestate.Reported{{Name: "data", Offers: []volumestate.Offer{offer}}}}
			s.must((&volumestate.Leader{Store: s.store}).Receive(t.Context(), "n1", report))
			s.deployReplica("db:1", own, c.force, c.mounts...)
			if got := s.replicaOf("db"); got != c.want {
				t.Errorf("got replica %s, want %s", got, c.want)
			}
		})
	}
}

func TestReplicaWithADirectoryGetsItsHostnameBack(t *testing.T) {
	directory := api.Mount{Type: api.MountTypeBind, Source: "/srv/data", Target: "/data"}
	deployed := func(force uint64, mounts ...api.Mount) replica.ID { // in a new cluster
		s := newShop(t)
		s.deployReplica("db:1", replica.NewID(), force, mounts...)
		return s.replicaOf("db")
	}
	// The value must never change: backups depend on it.
	const stable = "e32b566c2059"
	if got := deployed(0, directory); got != stable {
		t.Errorf("got replica %s, want %s", got, stable)
	}
	if deployed(1, directory) == stable || deployed(0) == stable {
		t.Error("a renewal or a service without a directory has got the stable ID")
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"errors"
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/internal/model/deploys"
	"satld/internal/model/dockerlabel"
)

func TestStopEndsADeployBeforeTheLeaderLooks(t *testing.T) {
	web := func(replicas uint64) *api.ServiceSpec {
		return &api.ServiceSpec{
			Annotations: api.Annotations{Name: "shop_web", Labels: map[string]string{dockerlabel.Stack: "shop"}},
			Mode:        &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: replicas}},
		}
	}
	for name, c := range map[string]struct {
		deployed, now uint64
		want          satl.DeployState
	}{
		"unchanged":       {2, 2, satl.DeployRunning},
		"scaled down":     {2, 1, satl.DeployRunning},
		"deployed with 0": {0, 0, satl.DeployRunning},
		"scaled to 0":     {2, 0, satl.DeploySuperseded},
	} {
		t.Run(name, func(t *testing.T) {
			s := store.NewMemoryStore(nil)
			defer s.Close()
			d := &deploys.Deploy{ID: "d", Stack: "shop", State: satl.DeployRunning}
			d.Add([]*api.ServiceSpec{web(c.deployed)}, nil)
			err := s.Update(func(tx store.Tx) error {
				return errors.Join(store.CreateService(tx, &api.Service{ID: "web", Spec: *web(c.now)}), d.Save(tx))
			})
			if err != nil {
				t.Fatal(err)
			}
			s.View(func(tx store.ReadTx) { d, err = currentDeploy(tx, "shop", "d") })
			if err != nil || d.State != c.want {
				t.Errorf("got %+v and %v, want %s", d, err, c.want)
			}
		})
	}
}

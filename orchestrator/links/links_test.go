// SPDX-License-Identifier: BSD-2-Clause

package links

import (
	"errors"
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/network"
)

func TestPredefinedNetworksMakeNoNeighbours(t *testing.T) {
	db := store.NewMemoryStore(nil)
	defer db.Close()
	networks := map[string]string{"web": "back", "db": "back", "alone": "front", "a": network.HostID, "b": network.HostID}
	if err := db.Update(func(tx store.Tx) (err error) {
		for name, id := range networks {
			spec := api.ServiceSpec{Annotations: api.Annotations{Name: name}, Task: api.TaskSpec{Networks: []*api.NetworkAttachmentConfig{{Target: id}}}}
			err = errors.Join(err, store.CreateService(tx, &api.Service{ID: name, Spec: spec}))
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	db.View(func(tx store.ReadTx) {
		for name, id := range networks {
			if got := Neighbours(tx, store.GetService(tx, name)); (len(got) == 1) != (id == "back") {
				t.Errorf("%s has the neighbours %v", name, got)
			}
		}
	})
}

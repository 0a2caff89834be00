// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"satld/raft"
)

// lostLeader loses its leader during the first create. The outcome is unknown to the
// client, but the create may still succeed later.
type lostLeader struct {
	api.ControlClient
	late bool
	lost bool
}

func (u *lostLeader) CreateService(ctx context.Context, in *api.CreateServiceRequest, opts ...grpc.CallOption) (*api.CreateServiceResponse, error) {
	if u.lost {
		return u.ControlClient.CreateService(ctx, in, opts...)
	}
	u.lost = true
	if u.late {
		if _, err := u.ControlClient.CreateService(ctx, in, opts...); err != nil {
			return nil, err
		}
	}
	return nil, status.Convert(&raft.WriteError{Reason: raft.ErrUnknown}).Err() // as gRPC returns it
}

// TestStore2 is case store-2: a create with an unknown outcome gets a status that
// invites a retry, and retrying with the same name leaves one service.
func TestStore2(t *testing.T) {
	for late, second := range map[bool]int{true: http.StatusConflict, false: http.StatusCreated} {
		f := newFixture(t)
		f.cluster.control = &lostLeader{ControlClient: f.cluster.control, late: late}
		const spec = `{"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"image"}}}`
		code, _, body := f.do(t, "POST", "/services/create", spec)
		if code != http.StatusServiceUnavailable || !strings.Contains(body, raft.ErrUnknown.Error()) || !strings.Contains(body, "retry") {
			t.Errorf("late=%t: status %d: %s", late, code, body)
		}
		if code, _, body = f.do(t, "POST", "/services/create", spec); code != second {
			t.Errorf("late=%t, again: status %d: %s", late, code, body)
		}
		f.cluster.store.View(func(tx store.ReadTx) {
			if all, err := store.FindServices(tx, store.ByName("web")); err != nil || len(all) != 1 {
				t.Errorf("late=%t: %d services (%v)", late, len(all), err)
			}
		})
	}
}

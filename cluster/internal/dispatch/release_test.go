// SPDX-License-Identifier: BSD-2-Clause

package dispatch

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"

	"satld/internal/model/portaddr"
)

func TestEarlierReleaseGetsNoRestrictedPort(t *testing.T) {
	lead(t, []string{"old"}, func(t *testing.T, l *leader) {
		l.write(func(tx store.Tx) error {
			return store.CreateService(tx, &api.Service{ID: "db", Spec: api.ServiceSpec{
				Annotations: api.Annotations{Name: "db", Labels: map[string]string{portaddr.Label: "127.0.0.1:81:80"}},
			}})
		})
		if sent, code := l.dial("old", "").session.take(); len(sent) > 0 || code != codes.FailedPrecondition {
			t.Errorf("the session began with %v: %v", sent, code)
		}
	})
}

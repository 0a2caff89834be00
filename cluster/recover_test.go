// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/test/testutil"
)

// TestCertificateAuthorityRestarts restarts the leader's certificate authority
// while a node waits for its certificate. SwarmKit then returns neither a
// response nor an error, on which gRPC panics. The node must get an error that
// makes it try again.
func TestCertificateAuthorityRestarts(t *testing.T) {
	testutil.SkipUnderRace(t, "SwarmKit's certificate authority has a data race exactly where this test aims")
	t.Parallel()
	n := startNode(t, stateDir(t), newFake(), nil)
	if err := n.Store().Update(func(tx store.Tx) error {
		return store.CreateNode(tx, &api.Node{ID: "waits", Spec: api.NodeSpec{Membership: api.NodeMembershipPending}})
	}); err != nil {
		t.Fatal(err)
	}
	authority := n.m().leadership.services.CA
	const waiting = 50
	for begun := time.Now(); !testutil.Expired(begun, 20*time.Second); {
		answers := make(chan error, waiting)
		for range waiting {
			go func() {
				_, err := api.NewNodeCAClient(n.m().conn).NodeCertificateStatus(t.Context(), &api.NodeCertificateStatusRequest{NodeID: "waits"})
				answers <- err
			}()
		}
		missed := false
		for left := waiting; left > 0; {
			if err := authority.Stop(); err != nil {
				t.Fatal(err)
			}
			go authority.Run(context.Background())
			<-authority.Ready()
			for more := true; more; {
				select {
				case err := <-answers:
					left--
					missed = missed || status.Code(err) == codes.Unavailable
				default:
					more = false
				}
			}
		}
		if missed {
			return
		}
	}
	t.Error("no call was open when the certificate authority stopped: the test proves nothing")
}

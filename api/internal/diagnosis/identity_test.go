// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
)

func TestExpiredCertificate(t *testing.T) {
	root, err := ca.CreateRootCA("root")
	if err != nil {
		t.Fatal(err)
	}
	request, _, err := ca.GenerateNewCSR()
	if err != nil {
		t.Fatal(err)
	}
	n := &api.Node{ID: "id2", Description: &api.NodeDescription{Hostname: "node2"}}
	if n.Certificate.Certificate, err = root.ParseValidateAndSignCSR(request, n.ID, ca.WorkerRole, "cluster"); err != nil {
		t.Fatal(err)
	}
	if faults := expiredCertificate(n, time.Now()); faults != nil {
		t.Errorf("a valid certificate has faults: %v", faults)
	}
	faults := expiredCertificate(n, time.Now().AddDate(1, 0, 0))
	for _, want := range []string{"the certificate of node node2 expired", "join-token worker", "node rm --force id2"} {
		if len(faults) != 1 || !strings.Contains(faults[0].Text, want) {
			t.Errorf("got %v, want one fault with %q", faults, want)
		}
	}
}

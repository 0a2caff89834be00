// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// On every node, a task that asks for db reaches the db of its own stack, or none: never that of
// another stack in a shared network (case clients-2). db.NETWORK is the one in that network (case
// clients-3).
func TestNamesOfTwoStacks(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	manager := s.Nodes[0]
	s.Join(1, "worker")
	manager.Docker("network", "create", "-d", "overlay", "--attachable", "front")
	file, err := os.ReadFile("../../../testdata/compose/twins/compose.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, stack := range []string{"shop", "blog"} {
		own := filepath.Join(t.TempDir(), "compose.yaml")
		if err := os.WriteFile(own, []byte(strings.ReplaceAll(string(file), "${STACK}", stack)), 0o600); err != nil {
			t.Fatal(err)
		}
		manager.Docker("stack", "deploy", "-q", "--detach=false", "--resolve-image", "never", "-c", own, stack)
	}
	// resolve returns the answer to a query of the task of STACK_app on a node.
	resolve := func(d *harness.Daemon, stack, name string) string {
		out, _, _ := d.Try("exec", d.Docker("ps", "-q", "--filter", "name="+stack+"_app"), "nslookup", "-type=a", name)
		_, answer, _ := strings.Cut(out, "Name:") // the lines before are about the server
		_, answer, _ = strings.Cut(answer, "Address:")
		return strings.TrimSpace(answer)
	}
	for i, d := range s.Nodes {
		for stack, other := range map[string]string{"shop": "blog", "blog": "shop"} {
			harness.Eventually(t, 30*time.Second, fmt.Sprintf("node %d knows the database of %s", i, stack), func() bool { return resolve(d, stack, "db") != "" })
			own := resolve(d, stack, stack+"_db")
			for range 10 {
				if got := resolve(d, stack, "db"); got != own {
					t.Fatalf("%s_app on node %d resolves db to %q, want %q", stack, i, got, own)
				}
			}
			if shared, foreign := resolve(d, stack, "db.front"), resolve(d, stack, other+"_db"); shared == "" || shared == own || shared == foreign {
				t.Errorf("%s_app on node %d resolves db.front to %q; db is %q, and %s_db is %q", stack, i, shared, own, other, foreign)
			}
		}
	}
	manager.Docker("service", "scale", "--detach=false", "shop_db=0")
	for i, d := range s.Nodes {
		harness.Eventually(t, 30*time.Second, fmt.Sprintf("node %d has no database of shop", i), func() bool { return resolve(d, "shop", "shop_db") == "" })
		if got := resolve(d, "shop", "db"); got != "" {
			t.Errorf("shop has no database, but node %d resolves db to %q", i, got)
		}
	}
	manager.Docker("stack", "rm", "--detach=false", "shop", "blog")
}

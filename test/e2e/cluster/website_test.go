// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// webSite is a cluster with default addresses, whose nodes n0, n1, ... each run a task behind port 8080.
type webSite struct {
	*harness.Site
	members int // the first nodes; the others are clones
}

// newWebSite starts a manager, and a further node for each role.
func newWebSite(t *testing.T, roles []string) webSite {
	t.Helper()
	harness.RequireTunnels(t)
	s := webSite{harness.NewSite(t, 1, "--node-name", "n0"), len(roles) + 1}
	for i, role := range roles {
		s.AddNode("--node-name", fmt.Sprint("n", i+1))
		s.Join(i+1, role)
	}
	s.deploy()
	return s
}

func (s webSite) deploy() {
	s.T.Helper()
	s.Nodes[0].CreateChecked("web", "--mode", "global", "-p", "8080:80")
	s.awaitWhole()
}

// awaitWhole waits until all nodes are known at their addresses and reach all tasks, and the status is green.
func (s webSite) awaitWhole() {
	s.T.Helper()
	begun := time.Now()
	s.awaitAddresses()
	for i := range s.members {
		harness.Eventually(s.T, time.Minute, s.Addr(i)+" leads to all tasks", func() bool {
			seen := map[string]bool{}
			for range 2 * s.members {
				body, err := s.Fetch(s.Addr(i) + ":8080")
				if err != nil {
					return false
				}
				seen[body] = true
			}
			return len(seen) == s.members
		})
	}
	awaitStatus(s.Nodes[0], 0, "")
	s.T.Logf("whole after %v", time.Since(begun).Round(time.Second))
}

func (s webSite) awaitAddresses() {
	s.T.Helper()
	for i := range s.members {
		s.awaitAddress(i, s.Addr(i))
	}
}

func (s webSite) awaitAddress(i int, host string) {
	s.T.Helper()
	const format = `{{.Status.State}} {{index .Description.Engine.Labels "satl.addr"}}{{with .ManagerStatus}} {{.Addr}}{{end}}`
	addr := host + ":2377"
	harness.Eventually(s.T, time.Minute, fmt.Sprintf("n%d is ready at %s", i, addr), func() bool {
		out, _, err := s.Nodes[0].Try("node", "inspect", "--format", format, fmt.Sprint("n", i))
		return err == nil && strings.ReplaceAll(out, " "+addr, "") == "ready\n"
	})
	harness.Eventually(s.T, time.Minute, fmt.Sprintf("n%d has saved its address", i), func() bool { return s.savedAddress(i).Address == addr })
}

// addressRecord is a part of cluster.json.
type addressRecord struct {
	Address string
	Peers   []string
}

func (s webSite) savedAddress(i int) (saved addressRecord) {
	s.T.Helper()
	data, err := os.ReadFile(filepath.Join(s.Nodes[i].State, "cluster.json"))
	if !os.IsNotExist(err) {
		must(s.T, err)
		must(s.T, json.Unmarshal(data, &saved))
	}
	return saved
}

func awaitStatus(d *harness.Daemon, code int, want string) {
	d.T.Helper()
	var out string
	defer func() {
		if d.T.Failed() {
			d.T.Log(out)
		}
	}()
	harness.Eventually(d.T, time.Minute, fmt.Sprintf("satl status exits with %d and says %q", code, want), func() bool {
		var got int
		out, got = d.Satl("status")
		return got == code && strings.Contains(strings.Join(strings.Fields(out), " "), want)
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

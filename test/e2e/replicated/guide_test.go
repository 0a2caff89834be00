// SPDX-License-Identifier: BSD-2-Clause

package replicated

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"satld/test/e2e/internal/harness"
)

// TestReplicatedDatabase deploys the guide's files, and drains a node under a writing client.
func TestReplicatedDatabase(t *testing.T) {
	harness.Parallel(t)
	c := deployGuide(t)
	c.page.Run("Connect")
	c.step("the guide's drain", c.maintainNode)
}

// deployGuide follows the guide up to the first start, and starts writing to etcd and PostgreSQL.
func deployGuide(t *testing.T) *cluster {
	c := startCluster(t, "db_etcd", "db_pg")
	repository, err := filepath.Abs("../../..")
	must(t, err)
	c.page.Next("Copy the example", "/usr/local/share/doc/satld", repository)
	c.page.Dir = filepath.Join(c.page.Dir, "db")
	c.page.Next("Deploy")

	defineURL, _, _ := strings.Cut(c.page.Sections["Connect"][0].Commands, "\n")
	url := strings.TrimSpace(c.page.Shell(defineURL + "\nurl"))
	password := strings.TrimSpace(c.page.Shell("cat password.txt"))
	app := c.startClient("db_default")
	c.startLoads(&load{t: t, db: etcd{app}}, &load{t: t, db: patroni{app, url, password}})
	return c
}

func (c *cluster) maintainNode() {
	c.page.Next("Maintain a node")
	c.awaitWrites()
	c.page.Next("Maintain a node")
}

// replaceNode loses node3 permanently. The spare node takes its place.
func (c *cluster) replaceNode() {
	member := fmt.Sprint("etcd", c.slotOn(2, "db_etcd"))
	c.cutPower(2)
	c.awaitWrites()
	c.awaitStatus(0, "docs/guides/replicated-database.md")
	c.setAvailability(spare, "active")
	c.Nodes[0].Docker("node", "promote", nodeName(spare))
	c.awaitManagers()
	if out := c.page.Run("Lose a node", "etcd3", member); strings.Contains(out, "volume import") {
		c.T.Errorf("the status advises a backup of a member:\n%s", out)
	}
}

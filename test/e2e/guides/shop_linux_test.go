// SPDX-License-Identifier: BSD-2-Clause

package guides

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// The application of docs/guides/deploy-from-ci.md. Its page /cgi-bin/state has the release, the API key and the applied migrations.
const (
	shopDockerfile = "FROM postgres:17\nCOPY --chmod=755 root /\nUSER nobody\nENTRYPOINT []\nSTOPSIGNAL SIGTERM\n"
	shopSQL        = `PGPASSWORD=$(cat /run/secrets/db_password) exec psql -h db -U postgres -qAt -v ON_ERROR_STOP=1 -c "$1"`
	shopState      = `echo; echo $(cat /www/index.html /run/secrets/api_key) $(sql 'SELECT n FROM migrations')`
	shopServe      = `trap exit TERM; busybox httpd -f -p 8000 -h /www & wait`

	// `record NAME COMMAND` gives a command a row in the table runs, which has an end only if the command has succeeded.
	shopRecord = `id=$(sql "INSERT INTO runs (name, release) VALUES ('$1', $(cat /www/index.html)) RETURNING id")
		shift
		"$@"
		sql "UPDATE runs SET ended = now() WHERE id = $id"`
	shopMigrate = `sql 'SET client_min_messages = error;
			CREATE TABLE IF NOT EXISTS migrations (n int);
			CREATE TABLE IF NOT EXISTS holds ();
			CREATE TABLE IF NOT EXISTS queue AS SELECT generate_series(1, 50000) AS item;
			CREATE TABLE IF NOT EXISTS runs (id serial, name text, release int, began timestamptz DEFAULT now(), ended timestamptz)'
		record migrate sql 'INSERT INTO %s VALUES (%d)'`
	// The worker is nearly always in the middle of an item. It outlasts the database's restart.
	shopWork = `set +e
		trap stopped=1 TERM
		until [ "$stopped" ]; do
			if [ "$(sql 'DELETE FROM queue WHERE item = (SELECT min(item) FROM queue) RETURNING item')" ]; then record item sleep 1; else sleep 1; fi
		done`
	// Each report holds the next one back.
	shopReport = `record report sh -ec 'until [ "$(sql "SELECT count(*) FROM holds")" = 0 ]; do sleep 1; done; sql "INSERT INTO holds DEFAULT VALUES"'`
)

// ciGuide plays docs/guides/deploy-from-ci.md.
type ciGuide struct {
	*harness.Tutorial
	site    *harness.Site
	d       *harness.Daemon // the manager
	replace []string
}

// writeApp writes the sources of a release.
func (g *ciGuide) writeApp(release int, table, serve string) {
	files := map[string]string{"Dockerfile": shopDockerfile, "root/www/health": "ok\n", "root/www/index.html": fmt.Sprintln(release)}
	for name, script := range map[string]string{
		"usr/bin/sql": shopSQL, "usr/bin/record": shopRecord, "usr/bin/serve": serve, "www/cgi-bin/state": shopState,
		"usr/bin/migrate": fmt.Sprintf(shopMigrate, table, release), "usr/bin/work": shopWork, "usr/bin/report": shopReport, "usr/bin/bill": "record bill true",
	} {
		files["root/"+name] = "#!/bin/sh -e\n" + script + "\n"
	}
	for name, text := range files {
		path := filepath.Join(g.Dir, "app", name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			g.T.Fatal(err)
		}
		harness.WriteFile(g.T, path, text)
	}
}

// step runs the next commands of a section.
func (g *ciGuide) step(title string) {
	g.T.Helper()
	g.Next(title, g.replace...)
}

// serves checks the release, the API key and the migrations that the shop shows, and returns the response's header.
func (g *ciGuide) serves(want string) (header http.Header) {
	g.T.Helper()
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		return harness.DialIn(ctx, g.site.ClientNS(), network, addr)
	}
	client := http.Client{Timeout: testutil.Scaled(30 * time.Second), Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}}
	var got []byte
	harness.Eventually(g.T, 30*time.Second, "the shop shows "+want, func() bool { // an old task may still be leaving the pool
		resp, err := client.Get("http://" + g.site.Addr(0) + ":8000/cgi-bin/state")
		if err != nil {
			g.T.Fatal(err)
		}
		defer resp.Body.Close()
		if got, err = io.ReadAll(resp.Body); err != nil || resp.StatusCode != http.StatusOK {
			g.T.Fatalf("%s, %v: %s", resp.Status, err, got)
		}
		header = resp.Header
		return strings.TrimSpace(string(got)) == want
	})
	return header
}

// keeps fails if do changes the running tasks of the services.
func (g *ciGuide) keeps(do func(), services ...string) {
	g.T.Helper()
	running := func() (ids []string) {
		for _, name := range services {
			for _, task := range g.d.Running(name) {
				ids = append(ids, name+"."+task.ID)
			}
		}
		return slices.Sorted(slices.Values(ids))
	}
	before := running()
	if do(); !slices.Equal(before, running()) {
		g.T.Errorf("the tasks were %s, and are now %s", before, running())
	}
}

// sql runs a query as a one-off command, and returns the rows with spaces between them.
func (g *ciGuide) sql(query string) string {
	g.T.Helper()
	rows, code := g.d.Satl("service", "run", "shop_web", "sql", query)
	if code != 0 {
		g.T.Fatalf("%s: exit code %d: %s", query, code, rows)
	}
	return strings.Join(strings.Fields(rows), " ")
}

// awaitRows waits until a query has a result.
func (g *ciGuide) awaitRows(query, want string) {
	g.T.Helper()
	harness.Eventually(g.T, 2*time.Minute, query+" returns "+want, func() bool { return g.sql(query) == want })
}

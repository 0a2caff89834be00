// SPDX-License-Identifier: BSD-2-Clause

package guides

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/loadgen"
	"satld/test/testutil"
)

// notesAt returns a request for the site's notes, which trusts the CA in a file. Its answer also has the
// serial number of the site's certificate.
func notesAt(t *testing.T, caFile string) func(context.Context) (string, error) {
	t.Helper()
	roots := x509.NewCertPool()
	if pem, err := os.ReadFile(filepath.Clean(caFile)); err != nil || !roots.AppendCertsFromPEM(pem) {
		t.Fatalf("no certificate in %s: %v", caFile, err)
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: "localhost"}}}
	return func(ctx context.Context) (string, error) {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+harness.Uplink+"/", nil)
		if err != nil {
			return "", err
		}
		req.Host = "localhost"
		resp, err := client.Do(req)
		if err != nil {
			return "", err
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		if resp.StatusCode != http.StatusOK {
			return "", fmt.Errorf("%s: %s", resp.Status, body)
		}
		return fmt.Sprintf("%scertificate %x", body, resp.TLS.PeerCertificates[0].SerialNumber), err
	}
}

// TestProductionSite runs docs/guides/production-site.md with Caddy, gunicorn and PostgreSQL. Updates lose no
// request and keep the certificate, even one with a wrong upstream, and a backup brings deleted rows back.
func TestProductionSite(t *testing.T) {
	harness.Parallel(t)
	d := harness.NewDaemon(t)
	for _, image := range []func() (string, error){harness.PostgresImage, harness.SiteImage} {
		archive, err := image()
		harness.SkipWithoutPackages(t, err)
		d.Docker("load", "-q", "-i", archive)
	}
	d.Docker("tag", "caddy:2", "python:3")
	repository, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	page := harness.ReadTutorial(d, "guides/production-site.md")
	page.Next("Copy the example", "/usr/local/share/doc/satld", repository)
	page.Dir = filepath.Join(page.Dir, "site")
	backups := []string{"/var/backups/site", filepath.Join(d.Dir, "backups")}
	// A busy machine exceeds the timeouts. A scheduled snapshot may pause the database, which then refuses an exec.
	page.Shell(`sed -i -e 's/order: start-first/&, monitor: 1s/' -e 's/^ *replicas: 2/&\n      update_config: {monitor: 1s}/' \
			-e 's/^ *satl.ready.http: .*/&\n      satl.ready.timeout: 30s\n    healthcheck: {timeout: 30s, start_interval: 500ms}/' -e 's/-h 127.0.0.1/&, timeout: 30s/' \
			-e 's/^\( *labels: {satl.health.http: .*\)}/\1, satl.ready.timeout: 30s, satl.ready.start-limit: 1s}\n    healthcheck: {timeout: 30s, start_period: 1s}/' -e '/satl.volume.snapshots: /d' compose.yaml
		sed -i 's/connect_timeout=2/connect_timeout=30/' app/notes.py`)
	page.Run("Deploy")
	if warnings := page.Shell("satl compose up --dry-run 2>&1 >/dev/null"); strings.Contains(warnings, "service site_") {
		t.Errorf("an unchanged deploy warns:\n%s", warnings)
	}

	notes := notesAt(t, filepath.Join(page.Dir, "root.crt"))
	before, err := notes(t.Context())
	if err != nil || !strings.HasPrefix(before, "1: buy tea\n") {
		t.Fatalf("the site answers %q, %v", before, err)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	load := make(chan loadgen.Report, 1)
	go func() {
		load <- loadgen.Run(ctx, loadgen.Config{Call: notes, Rate: 10, Serial: true, Timeout: testutil.Scaled(30 * time.Second)})
	}()
	page.Run("Release a new version")
	// The rollout waits a minute and the timeouts of the liveness probe for the new proxy.
	shows(t, page.Shell(`sed -i.good s/web:8000/web:8001/ Caddyfile
		sed -i.good 's/timeout: 30s, start_period/timeout: 5s, interval: 4s, retries: 3, start_period/' compose.yaml
		satl compose up || echo "exit code $?"
		mv Caddyfile.good Caddyfile
		mv compose.yaml.good compose.yaml`), "rolled back", "502", "exit code 1")
	harness.Eventually(t, 2*time.Minute, "the old tasks have ended", func() bool {
		return len(strings.Fields(d.Docker("ps", "-q"))) == 4
	})
	stop()
	if r := <-load; r.Requests == 0 || r.Bodies[before] != r.Requests {
		t.Errorf("want only the answer %q: %s: %v", before, r, r.Bodies)
	} else {
		t.Logf("load: %s", r)
	}

	page.Run("Back up", backups...)
	shows(t, page.Shell("ls -R "+backups[1]+"/site-*"), "site_certificates.tar", "site_data.tar", "project.tar")
	backup := harness.ReadTutorial(d, "guides/backup.md")
	backup.Dir = page.Dir
	backup.Run("Back up", backups...)
	page.Shell("satl exec site_db.1 psql -U postgres -d site -c 'DELETE FROM notes'")
	shows(t, backup.Run("Test a backup", backups...), "buy tea")
	backup.Run("Restore", backups...)
	done(backup)
	harness.Eventually(t, time.Minute, "the site has its note again", func() bool {
		after, err := notes(t.Context())
		return err == nil && after == before
	})

	page.Run("Change a password")
	harness.Eventually(t, time.Minute, "the site works with the new password", func() bool {
		after, err := notes(t.Context())
		return err == nil && after == before
	})
	const rotate = "Rotate a database password"
	page.Sections[rotate] = harness.ReadTutorial(d, "guides/secrets.md").Sections[rotate]
	shows(t, page.Run(rotate), "ALTER ROLE\n", "CREATE ROLE\n")
	shows(t, page.Shell(`satl exec -e PGPASSWORD="$(cat app2_password)" site_db.1 psql -h db -U app2 -c 'TABLE notes' site`), "buy tea")
	page.Shell(`db=$(satl exec site_web.1 python3 -c 'import socket; print(socket.gethostbyname("db"))')
		connect="import socket; socket.create_connection(('$db', 5432), 1)"
		satl exec site_proxy.1 python3 -c "$connect" 2>&1 | grep -E 'timed out|unreachable|refused'`)

	var messages, heartbeats atomic.Int32
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			messages.Add(1)
		} else {
			heartbeats.Add(1)
		}
	}))
	defer receiver.Close()
	page.Run("Get notified", "https://ntfy.sh", receiver.URL, "https://kuma.example.com", receiver.URL)
	if messages.Load() == 0 || heartbeats.Load() == 0 {
		t.Errorf("the receiver got %d messages and %d heartbeats", messages.Load(), heartbeats.Load())
	}
	addSecondApplication(t, page)
	done(page)
	shows(t, page.Shell("satl compose down -v"), "Removing volume site_data") // so a second restore works too
}

// addSecondApplication follows the section of that name. Both projects have a service called web.
func addSecondApplication(t *testing.T, page *harness.Tutorial) {
	t.Helper()
	page.Shell(`satl network create -d overlay edge
		sed -i -e 's/networks: \[front\]/networks: [front, edge]/' -e 's/^networks:/&\n  edge: {external: true}/' compose.yaml
		printf 'blog.localhost {\n\ttls internal\n\treverse_proxy blog_web:8000\n}\n' >>Caddyfile
		mkdir ../blog
		echo 'services: {web: {image: "caddy:2", pull_policy: missing, entrypoint: "caddy respond --listen :8000 blog", networks: [default, edge]}}' >../blog/compose.yaml
		echo 'networks: {edge: {external: true}}' >>../blog/compose.yaml
		(cd ../blog && satl compose up)
		satl compose up`)
	harness.Eventually(t, time.Minute, "the blog has its certificate", func() bool {
		return page.Shell("curl -fsS --cacert root.crt https://blog.localhost/ || true") == "blog"
	})
	for range 6 {
		shows(t, page.Shell("curl -fsS --cacert root.crt https://localhost/"), "buy tea")
	}
}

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
	"slices"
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

// TestProductionSite runs docs/guides/production-site.md with gunicorn and PostgreSQL. Updates lose no
// request and keep the certificate, and a backup brings deleted rows back.
func TestProductionSite(t *testing.T) {
	harness.Parallel(t)
	d := harness.NewDaemon(t, "--acme-directory", "off")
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
	page.Shell(`sed -i -e 's/^ *replicas: 2/&\n      update_config: {monitor: 1s}/' \
			-e 's/^ *satl.ready.http: .*/&\n      satl.ready.timeout: 30s\n    healthcheck: {timeout: 30s, start_interval: 500ms}/' -e 's/-h 127.0.0.1/&, timeout: 30s/' \
			-e '/satl.volume.snapshots: /d' compose.yaml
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
	page.Next("Release a new version")
	running := func() []string { return slices.Sorted(strings.FieldsSeq(d.Docker("ps", "-q"))) }
	harness.Eventually(t, 2*time.Minute, "the old tasks have ended", func() bool { return len(running()) == 3 })
	released := running()
	page.Next("Release a new version")
	shows(t, page.Shell("curl -fsS --cacert root.crt --resolve www.localhost:443:127.0.0.1 https://www.localhost/"), "buy tea")
	if now := running(); !slices.Equal(now, released) {
		t.Errorf("a new host name has changed the containers from %q to %q", released, now)
	}
	stop()
	if r := <-load; r.Requests == 0 || r.Bodies[before] != r.Requests {
		t.Errorf("want only the answer %q: %s: %v", before, r, r.Bodies)
	} else {
		t.Logf("load: %s", r)
	}

	page.Run("Back up", backups...)
	shows(t, page.Shell("ls -R "+backups[1]+"/site-*"), "site_data.tar", "project.tar")
	backup := harness.ReadTutorial(d, "guides/backup.md")
	backup.Dir = page.Dir
	backup.Run("Back up", backups...)
	page.Shell("satl exec site_db.1 psql -U postgres -d site -c 'DELETE FROM notes'")
	shows(t, backup.Run("Test a backup", backups...), "buy tea")
	backup.Run("Restore", backups...)
	done(backup)
	hasNote := func() bool { // its route was removed, so the same CA has signed another certificate
		after, err := notes(t.Context())
		return err == nil && strings.HasPrefix(after, "1: buy tea\ncertificate ")
	}
	harness.Eventually(t, time.Minute, "the site has its note again", hasNote)

	page.Run("Change a password")
	harness.Eventually(t, time.Minute, "the site works with the new password", hasNote)
	const rotate = "Rotate a database password"
	page.Sections[rotate] = harness.ReadTutorial(d, "guides/secrets.md").Sections[rotate]
	shows(t, page.Run(rotate), "ALTER ROLE\n", "CREATE ROLE\n")
	shows(t, page.Shell(`satl exec -e PGPASSWORD="$(cat app2_password)" site_db.1 psql -h db -U app2 -c 'TABLE notes' site`), "buy tea")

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
	page.Shell(`mkdir ../blog
		cd ../blog
		echo 'services: {web: {image: "caddy:2", pull_policy: missing, entrypoint: "caddy respond --listen :8000 blog", labels: {satl.route: blog.localhost}}}' >compose.yaml
		satl compose up`)
	shows(t, page.Shell("curl -fsS --cacert root.crt --resolve blog.localhost:443:127.0.0.1 https://blog.localhost/"), "blog")
	for range 6 {
		shows(t, page.Shell("curl -fsS --cacert root.crt https://localhost/"), "buy tea")
	}
}

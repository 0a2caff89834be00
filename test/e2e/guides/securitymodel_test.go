// SPDX-License-Identifier: BSD-2-Clause

package guides

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

var gatewaySocket = regexp.MustCompile(`/[A-Z2-7]{12}\.sock$`)

// TestSecurityModel compares the sockets that a node listens on with the table
// under "Security model" in docs/reference/security.md. It fails for a listener that is
// not in the table and for a row without a listener. Other users of the host
// must not reach the API.
func TestSecurityModel(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 1, "--acme-directory", "off",
		"--metrics-addr", "127.0.0.1:9101", "--dashboard-addr", "127.0.0.1:9102", "--apps-addr", "127.0.0.1:9103")
	d := s.Nodes[0]
	d.Docker("service", "create", "-q", "--no-resolve-image", "--name", "web", "-p", "8080:80", "--health-cmd", "/app -probe http://127.0.0.1/health",
		"--health-interval", "1s", "--health-timeout", "20s", "--label", "satl.route=web.test,http://"+s.Addr(0), "app:1")
	for _, port := range []string{":8080", ":80"} {
		harness.Eventually(t, 20*time.Second, "the service answers on port "+port, func() bool {
			_, err := s.Fetch(s.Addr(0) + port)
			return err == nil
		})
	}

	rows := map[string]string{ // the row of each listener
		"unix " + d.Sock:     "`--socket`",
		"tcp *:2377":         "`--listen-addr`",
		"tcp 0.0.0.0:80":     "routes",
		"tcp [::]:80":        "routes",
		"tcp 0.0.0.0:443":    "routes",
		"tcp [::]:443":       "routes",
		"tcp 127.0.0.1:9101": "`--metrics-addr`",
		"tcp 127.0.0.1:9102": "`--dashboard-addr`",
		"tcp 127.0.0.1:9103": "`--apps-addr`",
	}
	documented := documentedListeners(t)
	var seen []string
	for _, at := range listeners(d) {
		row := rows[at]
		switch {
		case strings.Contains(at, "/shim-") && strings.HasSuffix(at, ".sock"), gatewaySocket.MatchString(at):
			row = "sockets in the state directory"
		case strings.HasSuffix(at, ":14"): // port 53 leads there
			row = "DNS"
		case at == "tcp [::]:8080":
			row = "published ports"
		}
		if row == "" || !slices.Contains(documented, row) {
			t.Errorf("satld listens on %s, which is not in the table of docs/reference/security.md", at)
		}
		seen = append(seen, row)
	}
	for _, row := range documented {
		// The kernel serves the first two, and this cluster has no encrypted network.
		if row != "published ports" && row != "VXLAN" && row != "WireGuard" && !slices.Contains(seen, row) {
			t.Errorf("docs/reference/security.md lists %s, but nothing listens there", row)
		}
	}

	other := exec.Command(filepath.Join(harness.Bin, "satl"), "-H", "unix://"+d.Sock, "version")
	other.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	if out, err := other.CombinedOutput(); err == nil {
		t.Errorf("another user of the host can use the API:\n%s", out)
	}
}

// listeners returns the sockets that satld's processes listen on in the
// daemon's network namespace, each as "NETWORK ADDRESS".
func listeners(d *harness.Daemon) (list []string) {
	d.T.Helper()
	out, err := exec.Command("nsenter", "--net="+harness.NetnsDir+d.Netns, "--", "ss", "-Hlntuxp").Output()
	if err != nil {
		d.T.Fatalf("ss: %v", err)
	}
	for line := range strings.Lines(string(out)) {
		// Netid State Recv-Q Send-Q Local-Address:Port Peer-Address:Port Process
		f := strings.Fields(line)
		if len(f) < 5 || !strings.Contains(line, `"satld"`) {
			continue
		}
		network := f[0]
		if strings.HasPrefix(network, "u_") {
			network = "unix"
		}
		// ss shows the temporary name that a socket had when it was created.
		list = append(list, network+" "+strings.TrimSuffix(f[4], "~"))
	}
	return list
}

// documentedListeners returns the first column of the first table under
// "Security model" in docs/reference/security.md.
func documentedListeners(t *testing.T) (rows []string) {
	t.Helper()
	text, err := os.ReadFile("../../../docs/reference/security.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "\n## Security model\n")
	_, table, _ := strings.Cut(section, "\n\n|") // the first one
	table, _, _ = strings.Cut(table, "\n\n")
	for _, m := range regexp.MustCompile(`(?m)^\| ([^|]+?) (?:\([^|]*\) )?\|`).FindAllStringSubmatch("|"+table, -1) {
		rows = append(rows, m[1])
	}
	if len(rows) < 3 {
		t.Fatalf("docs/reference/security.md has too few listeners in its table: %q", rows)
	}
	return rows[1:]
}

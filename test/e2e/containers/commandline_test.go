// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// dockerAndSatLMetrics are the series of dockerd and SatL that dashboards use.
var dockerAndSatLMetrics = []string{
	`engine_daemon_container_states_containers{state="running"} `, `engine_daemon_engine_info{`, "engine_daemon_engine_cpus_cpus ",
	"engine_daemon_engine_memory_bytes ", "engine_daemon_health_checks_total ", "engine_daemon_health_checks_failed_total ",
	`http_requests_total{code="200",method="get"} `, `satl_raft_role{role="leader"} 1`, "satl_raft_leader_id ", "satl_raft_term ",
	"satl_raft_last_applied_index ", `satl_tasks{state="running"} 1`, "satl_services 1", "satl_dispatcher_sessions 1",
	`satl_reconcile_pass_seconds_count{sweep="network"} `, `satl_reconcile_passes_total{outcome="ok",sweep="network"} `,
	"satl_node_certificate_not_after_timestamp_seconds ", "satl_container_memory_usage_bytes{", "satl_container_cpu_time_seconds{",
	`satl_external_command_failures_total{tool="` + harness.BySystem("nft", "pfctl") + `"} `,
}

// Metrics and the read-only dashboard are served if they are configured.
func TestMetricsAndDashboard(t *testing.T) {
	harness.Parallel(t)
	metrics, page := fmt.Sprintf("127.0.0.1:%d", 30000+harness.ProcessOffset()*10), fmt.Sprintf("127.0.0.1:%d", 30001+harness.ProcessOffset()*10)
	d := harness.Loaded(t, "--metrics-addr", metrics, "--dashboard-addr", page)
	d.Docker("service", "create", "-q", "--name", "web", "--health-cmd", "test -e /tmp/ok", "--health-interval", "1s", "--health-retries", "100", "-d", "app:1")
	read := func(url string) string {
		resp, err := http.Get(url)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		data, err := io.ReadAll(resp.Body)
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s, %v", url, resp.Status, err)
		}
		return string(data)
	}
	harness.Eventually(t, 10*time.Second, "the dashboard shows failed probes", func() bool {
		text := read("http://" + page + "/")
		return strings.Contains(text, `href="service?name=web"`) && strings.Contains(text, "its probe fails with exit code 1")
	})
	d.Docker("exec", "web.1", "touch", "/tmp/ok")
	harness.Eventually(t, 10*time.Second, "the metrics count the healthy verdict", func() bool {
		return strings.Contains(read("http://"+metrics+"/metrics"), `satl_health_verdicts_total{verdict="healthy"} 1`)
	})
	for _, series := range dockerAndSatLMetrics {
		harness.Eventually(t, 30*time.Second, "the metrics have "+series, func() bool {
			return strings.Contains(read("http://"+metrics+"/metrics"), "\n"+series)
		})
	}
	resp, err := http.Post("http://"+page+"/", "text/plain", nil)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusMethodNotAllowed {
		t.Errorf("POST to the dashboard: status %s, want 405", resp.Status)
	}
}

// A daemon that cannot start leaves neither a bridge nor a state directory.
func TestFailedStartLeavesNothing(t *testing.T) {
	harness.Parallel(t)
	d := harness.NewDaemon(t)
	state := filepath.Join(d.Dir, "other")
	for want, args := range map[string][]string{
		"--socket":      {"--socket", d.Sock, "--listen-addr", "127.0.0.1:0"},
		"--listen-addr": {"--socket", d.Sock + "2", "--listen-addr", d.Flags()[5]},
	} {
		args = append(args, "--state-dir", state, "--network-name", d.Network+"y", "--network-pool", "10.128.0.0/17", "--overlay-pool", "10.128.128.0/17")
		out, err := exec.Command(filepath.Join(harness.Bin, "satld"), args...).CombinedOutput()
		if exit, ok := err.(*exec.ExitError); !ok || exit.ExitCode() != 1 || !strings.Contains(string(out), want) {
			t.Errorf("start with an unusable %s: got %v, want exit status 1 and the option's name\n%s", want, err, out)
		}
	}
	if _, err := os.Stat(state); !os.IsNotExist(err) {
		t.Errorf("the failed start left a state directory: %v", err)
	}
	if _, err := net.InterfaceByName(d.Network + "y"); err == nil {
		t.Error("the failed start left a bridge")
	}
}

// Mistakes on the command line and in the configuration file are reported in
// one line, with the exit code for wrong usage.
func TestCommandLine(t *testing.T) {
	harness.Parallel(t)
	harness.RequireTools(t)
	dir := t.TempDir()
	good, bad := filepath.Join(dir, "good.toml"), filepath.Join(dir, "bad.toml")
	for path, text := range map[string]string{good: "socket = \"/tmp/x.sock\"\nlog_level = \"warn\"\n", bad: "sokcet = 1\n"} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, tc := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"--help"}, 0, "--network-pool"},
		{[]string{"version"}, 0, "satld version"},
		{[]string{"validate", "--config", good}, 0, "valid"},
		{[]string{"validate", "--config", bad}, 1, "sokcet"},
		{[]string{"--bogus"}, 2, "bogus"},
		{[]string{"--network-pool", "nonsense"}, 2, "--network-pool"},
		{[]string{"--state-dir", dir, "--socket", filepath.Join(dir, "s"), "--listen-addr", "127.0.0.1:0", "--network-name", "stcl0", "--network-pool", "10.128.0.0/17", "--overlay-pool", "10.128.128.0/17", "--runtime", "/nonexistent/runc"}, 1, "runc"},
	} {
		out, err := exec.Command(filepath.Join(harness.Bin, "satld"), tc.args...).CombinedOutput()
		code := 0
		if err != nil {
			exit, ok := err.(*exec.ExitError)
			if !ok {
				t.Fatal(err)
			}
			code = exit.ExitCode()
		}
		if code != tc.code || !strings.Contains(string(out), tc.want) {
			t.Errorf("satld %q: exit %d, want %d and %q in the output:\n%s", tc.args, code, tc.code, tc.want, out)
		}
	}
	out, err := exec.Command(filepath.Join(harness.Bin, "satld"), "cleanup", "--state-dir", dir, "--socket", filepath.Join(dir, "s"), "--network-name", "stcl0", "--network-pool", "10.128.0.0/17", "--overlay-pool", "10.128.128.0/17").CombinedOutput()
	if err != nil {
		t.Errorf("cleanup: %v\n%s", err, out)
	}
}

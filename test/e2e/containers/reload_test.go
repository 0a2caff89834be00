// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

func TestReload(t *testing.T) {
	harness.Parallel(t)
	dir := t.TempDir()
	config, password := filepath.Join(dir, "satld.toml"), filepath.Join(dir, "password")
	page, metrics := fmt.Sprintf("127.0.0.1:%d", 30003+harness.ProcessOffset()*10), fmt.Sprintf("127.0.0.1:%d", 30004+harness.ProcessOffset()*10)
	open := fmt.Sprintf("dashboard_addr = %q\n", page)
	protected := open + fmt.Sprintf("dashboard_password_file = %q\n", password)
	harness.WriteFile(t, config, open+fmt.Sprintf("metrics_addr = %q\nsocket_group = '4242'\ninsecure_registries = ['registry.lan']\n", metrics))
	d := harness.Loaded(t, "--config", config)

	reload := func(text string, fails string) {
		t.Helper()
		harness.WriteFile(t, config, text)
		out, err := exec.Command(d.Program(), append([]string{"reload"}, d.Flags()...)...).CombinedOutput()
		if (err != nil) != (fails != "") || !strings.Contains(string(out), fails) {
			t.Fatalf("satld reload: %v, want %q: %s", err, fails, out)
		}
	}
	answers := func(url string, want int) { // 0: nothing listens
		t.Helper()
		got := 0
		if resp, err := http.Get("http://" + url); err == nil {
			resp.Body.Close()
			got = resp.StatusCode
		}
		if got != want {
			t.Errorf("%s: status %d, want %d", url, got, want)
		}
	}
	trusts := func() (group, registry bool) {
		t.Helper()
		info, err := os.Stat(d.Sock)
		if err != nil {
			t.Fatal(err)
		}
		return info.Sys().(*syscall.Stat_t).Gid == 4242, strings.Contains(d.Docker("info"), "registry.lan")
	}
	warns := func(text string, want bool) {
		t.Helper()
		harness.Eventually(t, 10*time.Second, fmt.Sprintf("the status has %q: %v", text, want), func() bool {
			out, code := d.Satl("status")
			return code == 0 && strings.Contains(strings.Join(strings.Fields(out), " "), text) == want
		})
	}

	answers(page, http.StatusOK)
	answers(metrics+"/metrics", http.StatusOK)
	answers(metrics+"/debug/pprof/cmdline", http.StatusNotFound)
	if group, registry := trusts(); !group || !registry {
		t.Errorf("at the start, it trusts the group: %v, the registry: %v", group, registry)
	}

	harness.WriteFile(t, password, "first\n")
	reload(protected, "")
	answers(page, http.StatusUnauthorized) // on the connection from before
	answers("me:first@"+page, http.StatusOK)
	answers(metrics+"/metrics", 0)
	if group, registry := trusts(); group || registry {
		t.Errorf("after the reload, it trusts the group: %v, the registry: %v", group, registry)
	}

	harness.WriteFile(t, password, "second\n")
	reload(protected+"mtu = 1400\n", "restart satld to apply mtu")
	answers("me:first@"+page, http.StatusUnauthorized)
	answers("me:second@"+page, http.StatusOK)
	warns("has not applied its configuration: restart satld to apply mtu", true)

	harness.WriteFile(t, config, open+"sokcet = 1\n")
	if err := d.Cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	warns("unknown key sokcet", true)
	answers(page, http.StatusUnauthorized)

	reload("dashboard_addr = '192.0.2.1:9102'\n", "cannot listen on 192.0.2.1:9102")
	answers(page, http.StatusUnauthorized)
	reload(open, "")
	answers(page, http.StatusOK)
	warns("has not applied", false)
	reload("", "")
	answers(page, 0)
}

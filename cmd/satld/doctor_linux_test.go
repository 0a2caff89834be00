// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"bytes"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"satld/internal/host/command"
	"satld/internal/host/finding"
	"satld/internal/host/sockets"
	"satld/test/nettest"
)

func TestDoctor(t *testing.T) {
	nettest.Require(t)
	if _, err := exec.LookPath("nft"); err != nil {
		t.Skip("SKIPPED: nft is not installed")
	}
	dir := t.TempDir()
	examine := func(flags ...string) (int, string) {
		var out bytes.Buffer
		status := run(append([]string{"doctor", "--config", os.DevNull, "--state-dir", dir + "/state", "--socket", "/nonexistent/s", "--network-name", "doctor0",
			"--listen-addr", "127.0.0.1:0"}, flags...), &out, &out)
		return status, out.String()
	}
	shell := func(line string) {
		_, err := command.Run(t.Context(), command.New("sh", "-c", line))
		nettest.Must(t, err)
	}
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	nettest.Must(t, err)
	defer busy.Close()
	shell("nft 'add table inet doctor; add chain inet doctor through { type filter hook forward priority 0; policy drop; }'")
	defer shell("nft delete table inet doctor")

	status, out := examine("--runtime", "/nonexistent/runc", "--metrics-addr", busy.Addr().String())
	for _, want := range []string{`failure +ports .*--metrics-addr`, `failure +runtime .*\n +run: .* runc\n`, `warning +firewall .*inet doctor`, `ok +addresses`, `ok +nftables`} {
		if status != exitFailed || !regexp.MustCompile(`(?m)^`+want).MatchString(out) {
			t.Fatalf("status %d, want %s in:\n%s", status, want, out)
		}
	}
	shell(regexp.MustCompile(`run: +(for .*)`).FindStringSubmatch(out)[1])
	if _, out := examine(); !regexp.MustCompile(`(?m)^ok +firewall`).MatchString(out) {
		t.Errorf("after the command:\n%s", out)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("doctor has created files: %v, %v", left, err)
	}

	shell("ip address add 10.20.0.1/24 dev lo")
	defer shell("ip address del 10.20.0.1/24 dev lo")
	config := writeConfig(t, "mtu = 1400\nnetwork_pool = \"10.20.0.0/16\"\n")
	_, out = examine("--config", config)
	fix := regexp.MustCompile(`failure +addresses .*\n +run: +(.*)`).FindStringSubmatch(out)
	if fix == nil {
		t.Fatalf("no command for the conflict:\n%s", out)
	}
	shell(fix[1])
	if c, err := load("linux", []string{"--config", config}); err != nil || c.NetworkPool != "10.88.0.0/16" || c.MTU != 1400 {
		t.Errorf("after %s: pool %s, MTU %d, %v", fix[1], c.NetworkPool, c.MTU, err)
	}
}

func TestDoctorStatus(t *testing.T) {
	for s, passes := range map[finding.Severity]bool{finding.OK: true, finding.Note: true, finding.Unchecked: false, finding.Warning: false, finding.Failure: false} {
		if err := printFindings(new(bytes.Buffer), []finding.Finding{{Severity: s}, diskTopic.OK("")}); (err == nil) != passes {
			t.Errorf("%s: %v", s, err)
		}
	}
}

func TestCheckDisk(t *testing.T) {
	nettest.Require(t)
	for options, want := range map[string]string{
		"size=100m":           "has 100MiB of 100MiB free",
		"size=6m":             "is almost full (6MiB of 6MiB free)",
		"size=2g,nr_inodes=2": "is full (too many files)",
		"size=2g,nr_inodes=0": "has 2GiB of 2GiB free",
	} {
		dir := t.TempDir()
		nettest.Must(t, unix.Mount("tmpfs", dir, "tmpfs", 0, options))
		f := checkDisk(t.Context(), filepath.Join(dir, "not", "yet"))
		nettest.Must(t, unix.Unmount(dir, 0))
		if !strings.Contains(f.Text, want) || (f.Severity == finding.Warning) != strings.Contains(want, "full") {
			t.Errorf("%s: %s: %s", options, f.Severity, f)
		}
	}
}

func TestDoctorOnKernelWithoutResets(t *testing.T) {
	var out bytes.Buffer
	err := printFindings(&out, resetFindings(sockets.ErrCannotDrop))
	if err != nil || !regexp.MustCompile(`^note .*CONFIG_INET_DIAG_DESTROY.*stay with an unhealthy task`).Match(out.Bytes()) {
		t.Errorf("%s, %v", &out, err)
	}
}

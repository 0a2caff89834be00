// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"satld/test/jailtest"
	"satld/test/loadgen"
)

// loadEnv makes the test binary send requests to an address until its stdin ends, or it gets SIGTERM.
const loadEnv = "SATL_TEST_LOAD"

func TestMain(m *testing.M) {
	addr := os.Getenv(loadEnv)
	if addr == "" {
		jailtest.Main(m)
		return
	}
	ctx, stop := context.WithTimeout(context.Background(), 30*time.Minute)
	ctx, _ = signal.NotifyContext(ctx, syscall.SIGTERM)
	go func() {
		io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	fmt.Println("ready")
	report := loadgen.Run(ctx, loadgen.Config{Addr: addr, Rate: 10, Timeout: time.Minute})
	fmt.Print(report)
	if report.Requests == 0 || len(report.Failures) > 0 {
		os.Exit(1)
	}
}

// hostEnd is the host's address for the jail of newClient.
var hostEnd = netip.MustParsePrefix("10.67.251.1/24")

// published returns the address at which the jail of newClient reaches a published port.
func published(port uint16) string { return netip.AddrPortFrom(hostEnd.Addr(), port).String() }

// newClient returns a jail outside satld's networks, whose requests pass through pf.
func newClient(t *testing.T) *jailtest.Jail {
	t.Helper()
	client := jailtest.New(t, fmt.Sprint("satlLoad", time.Now().UnixNano()))
	client.Join(t, "951", hostEnd, netip.MustParsePrefix("10.67.251.2/24"))
	return client
}

// startLoad sends requests from the client to a published port. finish fails the test if any request has failed.
func startLoad(t *testing.T, client *jailtest.Jail, port uint16) (finish func()) {
	t.Helper()
	self, err := os.Executable()
	jailtest.Must(t, err)
	cmd := exec.Command("jexec", client.Name, self)
	cmd.Env = append(os.Environ(), loadEnv+"="+published(port))
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	jailtest.Must(t, err)
	pipe, err := cmd.StdoutPipe()
	jailtest.Must(t, err)
	jailtest.Must(t, cmd.Start())
	out := bufio.NewReader(pipe)
	_, err = out.ReadString('\n')
	jailtest.Must(t, err)
	return func() {
		in.Close()
		report, err := io.ReadAll(out)
		jailtest.Must(t, err)
		t.Logf("load: %s", report)
		if err := cmd.Wait(); err != nil {
			t.Errorf("requests failed: %v", err)
		}
	}
}

// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"net"
	"os"
	"strings"
	"testing"

	"satld/test/jailtest"
)

// The pf.conf of the guide for hosts with jails passes published ports, and bans clients.
func TestPFConfOfTheGuide(t *testing.T) {
	page, err := os.ReadFile("../../../docs/guides/existing-jails.md")
	jailtest.Must(t, err)
	_, conf, _ := strings.Cut(string(page), "```pf\n")
	conf, _, _ = strings.Cut(conf, "```")
	conf = strings.Replace(conf, `"em0"`, `"epair951a"`, 1)
	own, err := net.Interfaces()
	jailtest.Must(t, err)
	for _, i := range own {
		conf += "pass on " + i.Name + " flags any\n" // keeps open the SSH session that runs the test
	}

	d, get := serveWeb(t)
	jailtest.LoadPF(t, conf)
	d.await("an answer", func() bool { return get("/") == nil })
	d.awaitStatus(0, "1/1")
	run(t, "pfctl", "-t", "banned", "-T", "add", "10.67.251.2")
	t.Cleanup(func() { run(t, "pfctl", "-t", "banned", "-T", "kill") })
	if get("/") == nil {
		t.Error("a banned client has passed")
	}
}

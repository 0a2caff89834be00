// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/go-connections/nat"
	"github.com/miekg/dns"

	"satld/test/jailtest"
)

// A jail resolves at 127.0.0.11, also without a daemon. Port 53 stays free for its own server.
func TestDNS(t *testing.T) {
	const upstream, outside = "198.51.100.53", "192.0.2.80"
	d, ctx := newDaemon(t, asChild), t.Context()
	serveOutside(t, upstream, outside)
	for _, name := range []string{"front", "back"} {
		_, err := d.NetworkCreate(ctx, name, network.CreateOptions{})
		jailtest.Must(t, err)
	}
	// Its UDP socket has no SO_REUSEADDR.
	config := &container.Config{Image: "app:1", Cmd: []string{"/testapp", "-addr", ":53", "-udp", ":53"}}
	host := &container.HostConfig{NetworkMode: "front", DNS: []string{upstream}, PortBindings: nat.PortMap{"53/udp": {{HostPort: "53", HostIP: "0.0.0.0"}}}}
	_, err := d.ContainerCreate(ctx, config, host, nil, nil, "server")
	jailtest.Must(t, err)
	jailtest.Must(t, d.ContainerStart(ctx, "server", container.StartOptions{}))
	server, err := d.ContainerInspect(ctx, "server")
	jailtest.Must(t, err)
	addr := server.NetworkSettings.Networks["front"].IPAddress
	jid := ps(t, "jid", server.State.Pid)
	d.await("the jail's own server on port 53", func() bool {
		return succeeds("jexec", jid, "/testapp", "-probe", "http://127.0.0.1:53/")
	})
	_, err = d.ContainerCreate(ctx, &container.Config{Image: "app:1", Cmd: []string{"/testapp"}},
		&container.HostConfig{NetworkMode: "front", DNSOptions: []string{"use-vc"}}, nil, nil, "overtcp")
	jailtest.Must(t, err)
	jailtest.Must(t, d.ContainerStart(ctx, "overtcp", container.StartOptions{}))
	overTCP, err := d.ContainerInspect(ctx, "overtcp")
	jailtest.Must(t, err)
	check := func(when string) {
		t.Helper()
		for name, want := range map[string]string{"server": addr, "www.elsewhere.test": outside} {
			if got := strings.TrimSpace(run(t, "jexec", jid, "/testapp", "-lookup", name)); got != want {
				t.Errorf("%s: %s resolves to %q, want %s", when, name, got, want)
			}
		}
		if got := strings.TrimSpace(run(t, "jexec", ps(t, "jid", overTCP.State.Pid), "/testapp", "-lookup", "server")); got != addr {
			t.Errorf("%s: over TCP, server resolves to %q, want %s", when, got, addr)
		}
	}
	check("at first")
	jailtest.Must(t, d.NetworkConnect(ctx, "back", "server", nil))
	jailtest.Must(t, d.NetworkDisconnect(ctx, "back", "server", false))
	d.await("the last names in the shim", func() bool {
		d.kill()
		current := strings.TrimSpace(run(t, "jexec", jid, "/testapp", "-lookup", "server")) == addr
		if !current {
			d.run()
		}
		return current
	})
	check("without a daemon")
	d.run()
	check("with the next daemon")
	d.kill()
	run(t, "kill", "-KILL", ps(t, "ppid", server.State.Pid))
	d.run()
	d.await("DNS after the loss of the shim", func() bool { return succeeds("jexec", jid, "/testapp", "-lookup", "server") })
	check("with new sockets")
	if got := strings.TrimSpace(run(t, "jls", "-j", jid, "children.max")); got != "0" {
		t.Errorf("the jail may create %s jails", got)
	}

	jailtest.Must(t, d.ContainerRemove(ctx, "server", container.RemoveOptions{Force: true}))
	d.await("the end of the jail", func() bool { return !succeeds("jls", "-d", "-j", jid) })
}

// ps returns a field of a process.
func ps(t *testing.T, field string, pid int) string {
	t.Helper()
	return strings.TrimSpace(run(t, "ps", "-o", field+"=", "-p", strconv.Itoa(pid)))
}

// serveOutside starts a resolver on a new address of the host, which gives all names one address.
func serveOutside(t *testing.T, at, addr string) {
	run(t, "ifconfig", "lo0", "inet", at+"/32", "alias")
	t.Cleanup(func() { run(t, "ifconfig", "lo0", "inet", at, "-alias") })
	c, err := net.ListenPacket("udp4", at+":53")
	jailtest.Must(t, err)
	t.Cleanup(func() { c.Close() })
	go dns.ActivateAndServe(nil, c, dns.HandlerFunc(func(w dns.ResponseWriter, asked *dns.Msg) { //nolint:errcheck // ends with the socket
		m := new(dns.Msg).SetReply(asked)
		m.RecursionAvailable = true
		if q := asked.Question[0]; q.Qtype == dns.TypeA {
			m.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.ParseIP(addr)}}
		}
		_ = w.WriteMsg(m)
	}))
}

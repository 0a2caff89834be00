// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"fmt"
	"net/netip"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"satld/test/jailtest"
)

const (
	translationLines = "nat-anchor \"satl/*\"\nrdr-anchor \"satl/*\"\nno nat tagged satl\nno rdr tagged satl\n"
	filterLine       = "anchor \"satl/*\"\n"
)

// awaitDoctor waits until `satld doctor` prints a text.
func (d *daemon) awaitDoctor(text string) {
	d.t.Helper()
	var out []byte
	defer func() { d.t.Logf("%s", out) }()
	d.await("a doctor that says "+text, func() bool {
		cmd := exec.Command(filepath.Join(d.bin, "satld"), append([]string{"doctor"}, d.flags...)...) //nolint:gosec // our own program
		out, _ = cmd.CombinedOutput()                                                                 // its exit code depends on the rest of the host
		return strings.Contains(string(out), text)
	})
}

func TestBlockRulesApplyToPublishedPorts(t *testing.T) {
	d, get := serveWeb(t)
	const rules = translationLines + "block drop in quick from <banned>\n" + filterLine
	for _, c := range []struct {
		conf   string
		passes bool
	}{
		{"table <banned> { 10.67.251.2 }\n" + rules, false},
		{"table <banned> { 10.67.251.3 }\n" + rules, true},
		{translationLines + filterLine, true},
		{translationLines + "block in on epair951a\n" + filterLine, true},
		{translationLines + filterLine + "block in quick on epair951a\n", true},
		{translationLines + "pass in on epair951a tag LAN\n" + filterLine, true},
	} {
		jailtest.LoadPF(t, c.conf)
		if c.passes {
			d.await("an answer with:\n"+c.conf, func() bool { return get("/") == nil })
		} else if get("/") == nil {
			t.Errorf("a client has passed:\n%s", c.conf)
		}
	}
	jailtest.LoadPF(t, translationLines+"block in from 10.67.251.2\n"+filterLine)
	d.awaitDoctor("'block drop in inet from 10.67.251.2 to any' of /etc/pf.conf does not apply")
}

func TestNeighboursKeepTheirPorts(t *testing.T) {
	d, client := newDaemon(t, asChild), newClient(t)
	const port, jailAddr, redirected = 18103, "10.67.251.20", "10.67.251.21"
	for _, alias := range []string{jailAddr, redirected} {
		run(t, "ifconfig", "epair951a", "inet", alias+"/32", "alias")
	}
	run(t, "jail", "-c", "name=satlNeighbour", "persist", "path=/", "ip4.addr="+jailAddr)
	www := &jailtest.Jail{Name: "satlNeighbour"}
	t.Cleanup(func() { _ = www.Remove() }) // the test removes it too
	www.Serve(t, "tcp4", fmt.Sprint(":", port), "jail")
	behind := jailtest.New(t, "satlRedirected")
	behind.Join(t, "952", netip.MustParsePrefix("10.67.252.1/24"), netip.MustParsePrefix("10.67.252.2/24"))
	behind.Serve(t, "tcp4", ":80", "redirect")
	rdr := fmt.Sprintf("rdr pass on epair951a inet proto tcp to %s port %d -> 10.67.252.2 port 80\n", redirected, port)
	const theirAnchor = "rdr-anchor \"satltest/*\"\n"
	jailtest.LoadPF(t, translationLines+theirAnchor+filterLine)
	run(t, "sh", "-c", `echo "$0" | pfctl -a satltest/www -f -`, rdr)
	t.Cleanup(func() { run(t, "pfctl", "-a", "satltest/www", "-F", "nat") })
	d.await("the node's report", func() bool {
		out, _ := d.satl("node inspect self")
		return strings.Contains(out, "jail satlNeighbour") && strings.Contains(out, "satltest/www")
	})

	out, code := d.satl(fmt.Sprintf("service create --detach --no-resolve-image --name web -p %d:80 app:1 /testapp", port))
	keeps := "jail satlNeighbour keeps it on " + jailAddr
	if code != 0 || !strings.Contains(out, keeps) || !strings.Contains(out, "satltest/www keeps it on "+redirected) || !strings.Contains(out, hostEnd.Addr().String()) {
		t.Fatalf("the deploy does not name the addresses: %s", out)
	}
	ours := func(addr string) bool {
		return succeeds("jexec", client.Name, filepath.Join(d.bin, "testapp"), "-timeout", "5s", "-probe", fmt.Sprintf("http://%s:%d/", addr, port))
	}
	expectNeighbours := func(when string) {
		t.Helper()
		for addr, want := range map[string]string{jailAddr: "jail", redirected: "redirect"} {
			if got, err := client.Ask(t, fmt.Sprint(addr, ":", port)); got != want {
				t.Errorf("%s: %s answers %q, %v", when, addr, got, err)
			}
		}
	}
	d.await("an answer", func() bool { return ours(hostEnd.Addr().String()) })
	d.awaitStatus(0, keeps)
	for _, conf := range []string{translationLines + theirAnchor, theirAnchor + translationLines, translationLines + rdr, rdr + translationLines} {
		jailtest.LoadPF(t, conf+filterLine)
		expectNeighbours(conf)
	}

	forOneClient := fmt.Sprintf("rdr pass inet proto tcp from 10.67.251.2 to %s port %d -> 10.67.252.2 port 80\n", hostEnd.Addr(), port)
	jailtest.LoadPF(t, translationLines+rdr+forOneClient+filterLine)
	d.await("the redirect for this client", func() bool { got, _ := client.Ask(t, published(port)); return got == "redirect" })
	jailtest.LoadPF(t, translationLines+rdr+strings.Replace(forOneClient, "251.2 ", "251.3 ", 1)+filterLine)
	d.awaitStatus(0, "keeps it for 10.67.251.3/32")
	d.await("an answer for another client", func() bool { return ours(hostEnd.Addr().String()) })

	d.succeed("service scale --detach web=0")
	d.await("a closed port", func() bool { return !ours(hostEnd.Addr().String()) })
	expectNeighbours("without tasks")

	d.succeed("service scale --detach web=1")
	jailtest.Must(t, www.Remove())
	jailtest.LoadPF(t, translationLines+filterLine)
	d.await("answers on the freed addresses", func() bool { return ours(jailAddr) && ours(redirected) })
}

func TestSkippedBridgeIsNamed(t *testing.T) {
	d, _ := serveWeb(t)
	for _, line := range []string{"set skip on bridge", "set skip on sate2e0"} {
		jailtest.LoadPF(t, line+"\n"+translationLines+filterLine)
		d.awaitStatus(1, line)
		d.awaitDoctor(line)
		jailtest.LoadPF(t, "set skip on lo0\n"+translationLines+filterLine)
		d.awaitStatus(0, "1/1")
	}
}

// besideBastille is the pf.conf of Bastille's manual with our lines. Its ssh rules are those of jailtest.BlockByDefault.
const besideBastille = `ext_if = "epair951a"
set block-policy return
scrub in on $ext_if all fragment reassemble
set skip on lo
table <jails> persist
` + translationLines + `nat on $ext_if from <jails> to any -> ($ext_if:0)
rdr-anchor "rdr/*"
` + filterLine + `block in all
pass out quick keep state
antispoof for $ext_if inet
anchor "bastille/*"
pass in on ! $ext_if from 10.68.0.0/16
pass in proto tcp to port ssh no state
`

func TestUpdateBesideBastille(t *testing.T) {
	d, client := newDaemon(t, asChild), newClient(t)
	jailtest.LoadPF(t, besideBastille)
	const port = 18104
	d.create(webSpec(port))
	d.awaitStatus(0, "2/2")
	finish := startLoad(t, client, port)
	d.update("web")
	finish()
	if out, _ := d.satl("status"); strings.Contains(out, "pf.conf") {
		t.Errorf("the status blames a ruleset that works: %s", out)
	}
}

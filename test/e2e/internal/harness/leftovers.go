// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"net"
	"os/exec"
	"slices"
	"strings"
	"time"

	"satld/test/testutil"
)

// destroy stops the daemon, runs `satld cleanup` and reports what is left
// behind.
func (d *Daemon) destroy() {
	d.Term()
	if d.T.Failed() {
		d.T.Log(d.logTail())
	}
	argv := append(d.InNamespace(d.Program(), "cleanup"), d.Flags()...)
	if d.Programs == "" { // earlier releases lack the flag
		argv = append(argv, "--no-grace")
	}
	for start := time.Now(); ; {
		out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput()
		if err == nil {
			break
		}
		if !local.cleanupMayPass(string(out), start) {
			d.T.Errorf("cleanup: %v\n%s", err, out)
			break
		}
	}
	// The shim exits by itself, a moment after its last container.
	left := d.leftovers()
	for start := time.Now(); len(left) > 0 && !testutil.Expired(start, 5*time.Second); left = d.leftovers() {
		time.Sleep(50 * time.Millisecond)
	}
	for _, l := range left {
		d.T.Errorf("left behind: %s", l)
	}
}

// leftovers lists what the daemon has left on the machine.
func (d *Daemon) leftovers() []string {
	var left []string
	for _, mount := range d.Mounts() {
		left = append(left, "mount "+mount)
	}
	for _, p := range Procs() {
		if strings.Contains(p.cmdline, d.Dir) {
			left = append(left, "process "+p.String())
		}
	}
	links, _ := net.Interfaces()
	for _, l := range links {
		if l.Name == d.Network {
			left = append(left, "interface "+l.Name)
		}
		addrs, _ := l.Addrs()
		for _, a := range addrs {
			if strings.HasPrefix(a.String(), d.Subnet+".") {
				left = append(left, "interface "+l.Name+" "+a.String())
			}
		}
	}
	if rules, err := local.rules(d); err == nil && strings.Contains(rules, d.Subnet+".") {
		left = append(left, "packet filter rules of "+d.Subnet)
	}
	return left
}

// Mounts returns a line for each mount that involves the daemon's directory.
func (d *Daemon) Mounts() []string {
	d.T.Helper()
	all, err := local.mounts(d)
	must(d.T, err)
	return slices.DeleteFunc(all, func(line string) bool { return !strings.Contains(line, d.Dir) })
}

// Interfaces returns the names of the interfaces in the daemon's network.
func (d *Daemon) Interfaces() []string {
	d.T.Helper()
	names, err := local.interfaces(d)
	must(d.T, err)
	return names
}

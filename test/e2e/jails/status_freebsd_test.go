// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"satld/test/jailtest"
)

const statusPort = 18097

// serveWeb starts a daemon with a healthy service. get requests a path from its published port, as another host.
func serveWeb(t *testing.T) (d *daemon, get func(path string) error) {
	t.Helper()
	d = newDaemon(t, asChild)
	client := newClient(t)
	if out, code := d.satl(fmt.Sprintf("service create --detach --no-resolve-image --name web -p %d:80 app:1 /testapp", statusPort)); code != 0 {
		t.Fatal(out)
	}
	get = func(path string) error {
		_, err := jailtest.Run("jexec", client.Name, filepath.Join(d.bin, "testapp"), "-timeout", "5s", "-probe", "http://"+published(statusPort)+path)
		return err
	}
	d.await("an answer", func() bool { return get("/") == nil })
	d.awaitStatus(0, "1/1")
	return d, get
}

// awaitStatus waits until `satl status` exits with a code and prints a text.
func (d *daemon) awaitStatus(code int, text string) {
	d.t.Helper()
	var out string
	defer func() { d.t.Log(out) }()
	d.await(fmt.Sprintf("a status with %q and exit code %d", text, code), func() bool {
		var got int
		out, got = d.satl("status")
		return got == code && strings.Contains(out, text)
	})
}

// The status agrees with a client. Open and closed rulesets alternate, so that each must change it.
func TestStatusOfBlockedPort(t *testing.T) {
	d, get := serveWeb(t)
	for _, c := range []struct{ closed, open string }{
		{"pass on ! $ext_if from 10.88.0.0/16\n", jailtest.PassTasks},
		{jailtest.PassTasks + "block return out log (all) proto tcp to $tasks port 80 label \"not in\"\n", "pass out from " + hostEnd.Masked().String() + "\n"},
		{fmt.Sprintf("pass proto tcp to port %d\n", statusPort), "pass out quick tagged satl\nblock all\n"},
		{"anchor in {\npass\n}\n", "pass on bridge\n"},
	} {
		jailtest.BlockByDefault(t, "epair951a", "10.68.0.0/16", c.closed)
		d.awaitStatus(1, fmt.Sprintf("pf drops connections to %d/tcp", statusPort))
		if get("/") == nil {
			t.Errorf("a client has passed:\n%s", c.closed)
		}
		jailtest.BlockByDefault(t, "epair951a", "10.68.0.0/16", c.open)
		d.awaitStatus(0, "1/1")
		d.await("an answer", func() bool { return get("/") == nil })
	}
}

func TestStatusOfOpenFiles(t *testing.T) {
	d, get := serveWeb(t)
	t.Log("the request to leak:", get("/leak")) // on a slow host it takes effect after its timeout
	d.awaitStatus(1, "a process has used up its limit of 64 open files")
}

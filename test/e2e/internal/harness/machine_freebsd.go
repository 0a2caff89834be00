// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"satld/internal/host/bsdsys"
	"satld/test/testutil"
)

// freeBSD runs single daemons on the host itself, because a jail can set neither limits nor priorities.
type freeBSD struct{}

var local system = freeBSD{}

// nodesDir is the default directory for temporary files, so that nodes use ZFS if the host does.
const nodesDir = ""

func (freeBSD) tools() []string { return []string{"ocijail", "pfctl", "docker"} }

func (freeBSD) run(tests func() int) int {
	held, err := lockHost()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer held.Close()
	if err := undoAll(); err != nil { // a reboot has undone some of it
		fmt.Fprintln(os.Stderr, "cleaning up after an interrupted run:", err)
	}
	status := 0
	if err = prepare(); err == nil {
		status = tests()
	}
	if err := errors.Join(err, undoAll(), os.RemoveAll(Scratch)); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return status
}

// prepare gives the host the addresses Uplink and Uplink6, and keeps the daemons from public registries.
func prepare() (err error) {
	if Scratch, err = os.MkdirTemp("", "satl-e2e-images-"); err != nil {
		return err
	}
	const uplink = "satle2e"
	if _, err := recordUndo("ifconfig " + uplink + " destroy"); err != nil {
		return err
	}
	// Jails cannot load modules.
	if _, err := execute("sh", "-ec", `for m in if_bridge if_epair if_vxlan nullfs tmpfs fdescfs; do kldstat -qm $m || kldload -n $m; done
		ifconfig bridge create name $0
		ifconfig $0 inet $1/32 up
		ifconfig $0 inet6 -ifdisabled no_dad
		ifconfig $0 inet6 $2/128`, uplink, Uplink, Uplink6); err != nil {
		return err
	}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "the tests have no internet", http.StatusNotImplemented)
	}))
	return errors.Join(os.Setenv("HTTPS_PROXY", proxy.URL), os.Setenv("HTTP_PROXY", proxy.URL),
		os.Setenv("NO_PROXY", "10.0.0.0/8,172.16.0.0/12,fc00::/7,"+Uplink+","+Uplink6))
}

// provide mounts a dataset at the state directory, if that is on ZFS.
func (freeBSD) provide(d *Daemon) {
	t := d.T
	t.Helper()
	d.Extra = append([]string{"--config", os.DevNull, "--log-output", "stderr"}, d.Extra...)
	undoIfInterrupted(t, shellWords("rm", "-rfx", d.Dir))
	var stat unix.Statfs_t
	must(t, unix.Statfs(d.Dir, &stat))
	if unix.ByteSliceToString(stat.Fstypename[:]) == "zfs" {
		pool, _, _ := strings.Cut(unix.ByteSliceToString(stat.Mntfromname[:]), "/")
		mountDataset(d, pool+"/"+filepath.Base(d.Dir))
	}
	// The next run may have its programs in another directory.
	undoIfInterrupted(t, shellWords(d.InNamespace()...)+` "$`+testutil.ProgramsEnv+`/satld" cleanup --no-grace `+shellWords(d.Flags()...))
}

func mountDataset(d *Daemon, dataset string) {
	t := d.T
	t.Helper()
	create := []string{"zfs", "create", "-o", "mountpoint=" + d.State}
	undoAfter(t, shellWords("zfs", "destroy", "-Rf", dataset))
	if d.Netns == "" {
		mustExecute(t, append(create, dataset)...)
		return
	}
	mustExecute(t, append(create, "-u", "-o", "jailed=on", dataset)...)
	mustExecute(t, "zfs", "jail", d.Netns, dataset)
	undoAfter(t, shellWords(d.InNamespace("zfs", "unmount", "-f", dataset)...))
	mustExecute(t, d.InNamespace("zfs", "mount", dataset)...)
}

func (freeBSD) enter(d *Daemon) []string { return []string{"jexec", d.Netns} }

// A dying jail keeps its root in use, sometimes for minutes.
func (freeBSD) cleanupMayPass(output string, since time.Time) bool {
	return strings.Contains(output, "cleanup is incomplete") && !testutil.Expired(since, 4*time.Minute)
}

func (freeBSD) mounts(d *Daemon) (lines []string, _ error) {
	all, err := bsdsys.Host.Mounts(context.Background())
	for _, m := range all {
		// The datasets of images and volumes outlast their containers.
		if m.Type != "zfs" || strings.HasPrefix(m.On, d.State+"/containers/") {
			lines = append(lines, m.From+" on "+m.On)
		}
	}
	return lines, err
}

func (freeBSD) interfaces(d *Daemon) ([]string, error) {
	out, err := execute(d.InNamespace("ifconfig", "-l")...)
	return strings.Fields(out), err
}

// inAnchors returns the arguments that run a script for each $anchor of satld.
func inAnchors(d *Daemon, script string) []string {
	return d.InNamespace("sh", "-c", "for anchor in $(pfctl -a satl -s Anchors); do "+script+"; done")
}

func (freeBSD) rules(d *Daemon) (string, error) {
	return execute(inAnchors(d, "pfctl -a $anchor -s nat; pfctl -a $anchor -s rules")...)
}

func (freeBSD) flushRules(d *Daemon) {
	mustExecute(d.T, inAnchors(d, "for kind in nat rules Tables; do pfctl -a $anchor -F $kind; done")...)
}

// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package bsdsys_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
	"satld/test/fakefreebsd/toolkernel"
	"satld/test/jailtest"
	"satld/test/testutil"
)

func TestMain(m *testing.M) { jailtest.Main(m) }

// agreed returns the result of a question, which must be the same from the kernel and from the system's tools.
func agreed[T any](t *testing.T, ask func(bsdsys.Kernel) (T, error)) T {
	t.Helper()
	got, err := ask(bsdsys.Host)
	want, toolErr := ask(toolkernel.New(command.Run))
	if err != nil || toolErr != nil || fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("the kernel says\n%+v, %v\nand the tools\n%+v, %v", got, err, want, toolErr)
	}
	return got
}

func run(t *testing.T, line, stdin string) {
	t.Helper()
	_, err := command.Run(context.Background(), command.Command{Argv: strings.Fields(line), Stdin: stdin})
	jailtest.Must(t, err)
}

func TestSystem(t *testing.T) {
	jailtest.Require(t)
	ctx := t.Context()
	j := jailtest.New(t, "bsdsys")
	j.Serve(t, "tcp4", "0.0.0.0:80", "here")
	all := agreed(t, func(k bsdsys.Kernel) ([]bsdsys.Jail, error) {
		all, err := k.Jails(ctx)
		return slices.DeleteFunc(all, func(o bsdsys.Jail) bool { return o.Name != j.Name || o.Dying }), err
	})
	if len(all) != 1 || len(agreed(t, func(k bsdsys.Kernel) ([]int, error) { return k.Processes(ctx, all[0].ID) })) != 1 {
		t.Errorf("want one jail with one process: %v", all)
	}
	agreed(t, func(k bsdsys.Kernel) ([]bsdsys.Mount, error) { return k.Mounts(ctx) })
	agreed(t, func(k bsdsys.Kernel) (string, error) { return k.Text(ctx, "kern.osrelease") })
	for _, oid := range []string{"kern.racct.enable", "kern.maxproc", "hw.physmem"} {
		agreed(t, func(k bsdsys.Kernel) (int, error) { return k.Number(ctx, oid) })
	}
	for _, module := range []string{"pf", "nonsense"} {
		agreed(t, func(k bsdsys.Kernel) (bool, error) { return k.HasModule(ctx, module) })
	}
	if _, err := bsdsys.Host.Number(ctx, "kern.nonsense"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("unknown sysctl: %v", err)
	}
}

func TestNetwork(t *testing.T) {
	jailtest.Require(t)
	const bridge, port, mac = "bridge961", "bsdsys0", "02:42:0a:43:00:09"
	ctx, host := t.Context(), bsdsys.Host
	set := func(name string, s []bsdsys.Setting) {
		t.Helper()
		jailtest.Must(t, host.Change(ctx, bsdsys.Set(name, s...)))
	}
	look := func(name string) bsdsys.Interface {
		t.Helper()
		return agreed(t, func(k bsdsys.Kernel) (bsdsys.Interface, error) { return k.Interface(ctx, name) })
	}
	for made, name := range map[string]string{bridge: bridge, "epair961": "epair961b"} {
		set(made, []bsdsys.Setting{{Op: bsdsys.Create}})
		defer set(name, []bsdsys.Setting{{Op: bsdsys.Destroy}})
		if err := host.Change(ctx, bsdsys.Set(made, bsdsys.Setting{Op: bsdsys.Create})); !errors.Is(err, fs.ErrExist) {
			t.Errorf("%s again: %v", made, err)
		}
	}
	run(t, "ifconfig vxlan961 create vxlanid 961 vxlanlocal 10.67.0.1 vxlanremote 10.67.0.255", "")
	defer run(t, "ifconfig vxlan961 destroy", "")
	run(t, "ifconfig "+bridge+" inet 10.67.0.1/22 up", "")
	run(t, "ifconfig "+bridge+" inet6 fd67::1/80 no_dad -ifdisabled", "")
	set("epair961a", []bsdsys.Setting{
		{Op: bsdsys.Describe, Name: "mine"}, {Op: bsdsys.AddGroup, Name: "ours"}, {Op: bsdsys.SetEther, MAC: mac}, {Op: bsdsys.SetMTU, MTU: 1400},
		{Op: bsdsys.NoTxChecksums}, {Op: bsdsys.Up}, {Op: bsdsys.Rename, Name: port},
	})
	if i := look(port); i.Description != "mine" || !slices.Contains(i.Groups, "ours") || i.Ether != mac || i.MTU != 1400 || i.TxChecksums || !i.Up {
		t.Errorf("port: %+v", i)
	}
	set(bridge, []bsdsys.Setting{{Op: bsdsys.AddMember, Name: port}, {Op: bsdsys.Private, Name: port}, {Op: bsdsys.NoLearning, Name: port}})
	if p := look(bridge).Ports[port]; p != (bsdsys.Port{Discovers: true, Private: true}) || look("vxlan961").VXLAN.VNI != 961 {
		t.Errorf("wrong tunnel, or flags of the port: %+v", p)
	}
	for i := range 100 { // more than the first buffer holds
		set(bridge, []bsdsys.Setting{{Op: bsdsys.AddStatic, Name: port, MAC: fmt.Sprintf("02:42:0a:43:00:%02x", i)}})
	}
	set(bridge, []bsdsys.Setting{{Op: bsdsys.DeleteStatic, MAC: mac}})
	if addrs := agreed(t, func(k bsdsys.Kernel) (map[string]bsdsys.BridgeAddr, error) { return k.BridgeAddrs(ctx, bridge) }); len(addrs) != 99 {
		t.Errorf("%d static addresses", len(addrs))
	}
	for _, a := range []netip.Addr{netip.MustParseAddr("10.67.0.9"), netip.MustParseAddr("fd67::9")} {
		for _, want := range []string{mac, "02:00:00:00:00:01", "", ""} {
			jailtest.Must(t, host.SetProxies(ctx, bridge, map[netip.Addr]string{a: want}))
			if got := agreed(t, func(k bsdsys.Kernel) (map[netip.Addr]string, error) { return k.Proxies(ctx, bridge, a.Is6()) }); got[a] != want {
				t.Errorf("proxies %v, want %s at %q", got, a, want)
			}
		}
	}
	run(t, "ifconfig "+bridge+" inet6 ifdisabled", "")
	agreed(t, func(k bsdsys.Kernel) ([]bsdsys.Interface, error) { return k.Interfaces(ctx) })
	agreed(t, func(k bsdsys.Kernel) (int, error) { return k.RouteMTU(ctx, netip.MustParseAddr("10.67.0.9")) })
	_, err := host.Interface(ctx, "epair961a")
	for _, err := range []error{err, host.Change(ctx, bsdsys.Set("epair961a", bsdsys.Setting{Op: bsdsys.Destroy}))} {
		if !errors.Is(err, bsdsys.ErrNoInterface) {
			t.Errorf("missing interface: %v", err)
		}
	}
}

func TestWatchLinks(t *testing.T) {
	jailtest.Require(t)
	const bridge = "bridge962"
	run(t, "ifconfig "+bridge+" create", "")
	defer run(t, "ifconfig "+bridge+" destroy", "")
	for _, change := range []string{"down", "inet 10.67.8.1 -alias"} {
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- bsdsys.Host.WatchLinks(ctx, cancel) }()
		for begun := time.Now(); ctx.Err() == nil; { // the watch may not have begun yet
			if testutil.Expired(begun, time.Minute) {
				t.Errorf("%s was not reported", change)
				break
			}
			if i, err := bsdsys.Host.Interface(ctx, bridge); err != nil || len(i.Inet) == 0 {
				run(t, "ifconfig "+bridge+" inet 10.67.8.1/24", "")
			}
			run(t, "ifconfig "+bridge+" up", "")
			run(t, "ifconfig "+bridge+" "+change, "")
		}
		cancel()
		jailtest.Must(t, <-done)
	}
}

func TestBlackhole(t *testing.T) {
	jailtest.Require(t)
	const prefix = "10.68.0.0/15"
	for range 2 {
		jailtest.Must(t, bsdsys.Host.AddBlackhole(t.Context(), netip.MustParsePrefix(prefix)))
	}
	defer run(t, "route -n delete -net "+prefix, "")
	if out, err := command.Run(t.Context(), command.New("route", "-n", "get", "10.69.0.1")); !strings.Contains(out, "BLACKHOLE") || !strings.Contains(out, "255.254.0.0") {
		t.Errorf("route: %s, %v", out, err)
	}
}

// The driver of disc(4) is rarely loaded, like that of epair(4) on a new host.
func TestCreateLoadsDriver(t *testing.T) {
	jailtest.Require(t)
	if _, err := os.Stat("/boot/kernel/if_disc.ko"); err != nil {
		t.Skip(err)
	}
	jailtest.Must(t, bsdsys.Host.Change(t.Context(), bsdsys.Set("disc961", bsdsys.Setting{Op: bsdsys.Create}, bsdsys.Setting{Op: bsdsys.Destroy})))
}

func TestFilter(t *testing.T) {
	jailtest.Require(t)
	const anchor = "bsdsys"
	ctx, host, versions := t.Context(), bsdsys.Host, map[string]bool{}
	defer run(t, "pfctl -a "+anchor+" -F all", "")
	for _, args := range []string{"-n -f -", "-f -", "-F nat", "-F rules", "-f -"} {
		run(t, "pfctl -a "+anchor+" "+args, "table <unused> persist\ntable <t> persist { ! 10.0.0.1 }\nno rdr from <t>\npass from <t>\n")
		version, err := host.RulesVersion(ctx, anchor)
		again, againErr := host.RulesVersion(ctx, anchor)
		if err := errors.Join(err, againErr); err != nil || versions[version] || again != version {
			t.Errorf("after pfctl %s: version %q, then %q, %v", args, version, again, err)
		}
		if empty := args == "-n -f -" || args == "-F rules"; empty != (version == "") {
			t.Errorf("after pfctl %s: version %q", args, version)
		}
		versions[version] = version != ""
	}
	table := func(k bsdsys.Kernel) ([]string, error) { return k.Table(ctx, anchor, "t") }
	agreed(t, table)
	var many []string
	for i := range 100 {
		many = append(many, fmt.Sprint("10.67.0.", i))
	}
	for _, want := range [][]string{{"0.0.0.0/0", "::/0"}, nil, {"fd67::9"}, many} {
		jailtest.Must(t, host.SetTable(ctx, anchor, "t", want))
		if got := agreed(t, table); !slices.Equal(got, want) {
			t.Errorf("entries %v, want %v", got, want)
		}
	}
	if _, err := host.Table(ctx, anchor, "missing"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("missing table: %v", err)
	}
	if s, err := host.FilterStatus(ctx); err != nil || !s.Enabled || s.States.Used >= s.States.Limit || s.TableEntries.Used < len(many) || s.TableEntries.Limit < len(many) {
		t.Errorf("status %+v, %v", s, err)
	}
	jailtest.Must(t, host.DeleteTable(ctx, anchor, "unused"))
	if names := agreed(t, func(k bsdsys.Kernel) ([]string, error) { return k.Tables(ctx, anchor) }); !slices.Equal(names, []string{"t"}) {
		t.Errorf("tables %v", names)
	}
	if names, err := host.Tables(ctx, "missing"); err != nil || len(names) > 0 {
		t.Errorf("tables of a missing anchor: %v, %v", names, err)
	}
	for _, name := range []string{"lo0", "all", "missing"} {
		agreed(t, func(k bsdsys.Kernel) (bool, error) { return k.Skips(ctx, name) })
	}
}

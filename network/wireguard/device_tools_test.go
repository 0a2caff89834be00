// SPDX-License-Identifier: BSD-2-Clause

package wireguard

import (
	"context"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
)

// fakeHost records the commands that change something. wg prints what dumps has.
type fakeHost struct {
	links  []string
	dumps  map[string]string
	routes map[string]bool
	calls  []string
}

func (f *fakeHost) Run(_ context.Context, c command.Command) (string, error) {
	if c.Argv[0] == "wg" && c.Argv[1] == "show" {
		return f.dumps[c.Argv[2]], nil
	}
	if strings.Contains(c.String(), "listen-port 4790") {
		return "", &command.Error{Command: c, Stderr: "Unable to modify interface: Address already in use"}
	}
	if c.Argv[0] == "route" && c.Argv[2] == "change" && !f.routes[c.Argv[4]] {
		return "", &command.Error{Command: c, Stdout: "change host " + c.Argv[4] + " fib 0: not in table"}
	}
	if c.Argv[0] == "route" {
		f.routes[c.Argv[4]] = c.Argv[2] != "delete"
	}
	call := c.String()
	if c.Stdin != "" {
		call += " < key"
	}
	f.calls = append(f.calls, call)
	return "", nil
}

func (f *fakeHost) look(_ context.Context, name string) (bsdsys.Interface, error) {
	if !slices.Contains(f.links, name) {
		return bsdsys.Interface{}, bsdsys.ErrNoInterface
	}
	return bsdsys.Interface{Inet: []netip.Prefix{netip.MustParsePrefix("198.18.0.2/32")}}, nil
}

func (f *fakeHost) Prefix() string                          { return "sw0000000" }
func (f *fakeHost) Links(context.Context) ([]string, error) { return f.links, nil }

func (f *fakeHost) CreateLink(_ context.Context, kind, name string) error {
	f.links, f.calls = append(f.links, name), append(f.calls, "create "+kind+" "+name)
	return nil
}

func (f *fakeHost) DeleteLink(_ context.Context, name string) error {
	f.links = slices.DeleteFunc(f.links, func(l string) bool { return l == name })
	f.calls = append(f.calls, "delete "+name)
	return nil
}

func (f *fakeHost) Block(context.Context) error { f.calls = append(f.calls, "block"); return nil }

// TestToolDevices checks the commands on FreeBSD: the steps of a rotation in which peer 3 is removed, and that
// nothing can leave in plain text once the inner address exists.
func TestToolDevices(t *testing.T) {
	f := &fakeHost{dumps: make(map[string]string), routes: make(map[string]bool)}
	d, ctx := newToolDevices(f, f.look), t.Context()
	inner := func(i byte) netip.Addr { return netip.AddrFrom4([4]byte{198, 18, 0, i}) }
	peer := func(i byte) Peer {
		return Peer{Public: fmt.Sprint("key", i), Inner: inner(i), Endpoint: netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, i}), 4790), Calls: i > 2}
	}
	private, err := wgtypes.GeneratePrivateKey()
	if err != nil {
		t.Fatal(err)
	}
	if port, err := d.create(ctx, 35, private, []uint16{4791}); port != 4792 || err != nil {
		t.Errorf("port %d, %v, want the one after those in use", port, err)
	}
	for i, err := range []error{
		d.setPeers(ctx, 35, []peerChange{{Peer: peer(1)}, {Peer: peer(3)}}),
		d.route(ctx, inner(2), map[netip.Addr]int64{inner(1): 35}),
		d.route(ctx, inner(2), map[netip.Addr]int64{inner(1): 36}),
		d.setPeers(ctx, 35, []peerChange{{Peer: peer(3), remove: true}}),
		d.route(ctx, inner(2), nil),
		d.remove(ctx, 35),
	} {
		if err != nil {
			t.Errorf("step %d: %v", i, err)
		}
	}
	want := `create wg sw0000000z
ifconfig sw0000000z mtu 65000 up
wg set sw0000000z listen-port 4792 private-key /dev/stdin < key
wg set sw0000000z peer key1 endpoint 192.0.2.1:4790 persistent-keepalive off allowed-ips 198.18.0.1/32
wg set sw0000000z peer key3 endpoint 192.0.2.3:4790 persistent-keepalive 25 allowed-ips 198.18.0.3/32
block
create lo sw00000000
ifconfig sw00000000 inet 198.18.0.2/32 up
route -n add -host 198.18.0.1 -interface sw0000000z -ifp sw0000000z
block
route -n change -host 198.18.0.1 -interface sw000000010 -ifp sw000000010
wg set sw0000000z peer key3 remove
block
route -n delete -host 198.18.0.1
delete sw0000000z`
	if got := strings.Join(f.calls, "\n"); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestParseDump(t *testing.T) {
	private, err := wgtypes.GeneratePrivateKey()
	if err != nil {
		t.Fatal(err)
	}
	got, err := parseDump(private.String() + "\tpub\t4790\toff\n" +
		"a\t(none)\t192.0.2.1:4791\t198.18.0.1/32\t1700000000\t1\t2\t25\n" +
		"b\t(none)\t(none)\t(none)\t0\t0\t0\toff\n")
	want := device{Interface{Key: Key{Public: "pub", Port: 4790}, Peers: []Peer{
		{Public: "a", Endpoint: netip.MustParseAddrPort("192.0.2.1:4791"), Inner: netip.MustParseAddr("198.18.0.1"), Calls: true, Handshake: time.Unix(1700000000, 0)},
		{Public: "b"},
	}}, private}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v, %v\nwant %+v", got, err, want)
	}
	for _, bad := range []string{"", "x\ty\tz\toff", private.String() + "\tpub\t4790\toff\na\tb"} {
		if _, err := parseDump(bad); err == nil {
			t.Errorf("no error for %q", bad)
		}
	}
	if d, err := parseDump("(none)\t(none)\t0\toff\n"); err != nil || (d.private != wgtypes.Key{}) {
		t.Errorf("an interface without a key: %v, %v", d, err)
	}
}

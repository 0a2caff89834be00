// SPDX-License-Identifier: BSD-2-Clause

package wireguard

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
)

// errPortInUse is a message of wg(8).
const errPortInUse command.Message = "already in use"

// host is what toolDevices need of the network.Underlay.
type host interface {
	Run(ctx context.Context, c command.Command) (string, error)
	Prefix() string
	Links(ctx context.Context) ([]string, error)
	CreateLink(ctx context.Context, kind, name string) error
	DeleteLink(ctx context.Context, name string) error
	Block(ctx context.Context) error
}

// toolDevices implements devices for FreeBSD with ifconfig(8), route(8) and wg(8), which belongs to the base
// system since 14.0. The inner address is on a loopback interface of its own.
type toolDevices struct {
	host   host
	look   func(ctx context.Context, name string) (bsdsys.Interface, error)
	routes map[netip.Addr]int64 // that this daemon has set
}

func newToolDevices(h host, look func(context.Context, string) (bsdsys.Interface, error)) *toolDevices {
	return &toolDevices{host: h, look: look, routes: make(map[netip.Addr]int64)}
}

func (d *toolDevices) name(generation int64) string { return linkName(d.host.Prefix(), generation) }

// loopback returns the name of the interface with the inner address.
func (d *toolDevices) loopback() string { return d.name(0) }

func (d *toolDevices) run(ctx context.Context, argv ...string) (string, error) {
	return d.host.Run(ctx, command.New(argv...))
}

func (d *toolDevices) list(ctx context.Context) (out []device, err error) {
	names, err := d.host.Links(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		generation, ok := generationOf(d.host.Prefix(), name)
		if !ok {
			continue
		}
		text, err := d.run(ctx, "wg", "show", name, "dump")
		if err != nil {
			return nil, err
		}
		has, err := parseDump(text)
		if err != nil {
			return nil, fmt.Errorf("read the WireGuard interface %s: %w", name, err)
		}
		if (has.private == wgtypes.Key{}) { // the daemon ended while it created the interface
			if err := d.host.DeleteLink(ctx, name); err != nil {
				return nil, err
			}
			continue
		}
		has.Generation = generation
		out = append(out, has)
	}
	return out, nil
}

// parseDump parses the output of `wg show INTERFACE dump`: a line for the interface, and one for each peer.
func parseDump(text string) (d device, err error) {
	for i, line := range strings.Split(strings.TrimSpace(text), "\n") {
		f := strings.Split(line, "\t")
		if i == 0 && len(f) == 4 {
			if f[0] == "(none)" {
				return d, nil
			}
			port, portErr := strconv.ParseUint(f[2], 10, 16)
			if d.private, err = wgtypes.ParseKey(f[0]); err != nil || portErr != nil {
				return d, errors.Join(err, portErr)
			}
			d.Public, d.Port = f[1], uint16(port)
			continue
		}
		if i == 0 || len(f) != 8 {
			return d, fmt.Errorf("wg printed a line with %d fields", len(f))
		}
		p := Peer{Public: f[0], Calls: f[7] != "off"}
		p.Endpoint, _ = netip.ParseAddrPort(f[2]) // "(none)" and several prefixes differ from what is wanted
		inner, _ := netip.ParsePrefix(f[3])
		p.Inner = inner.Addr()
		met, err := strconv.ParseInt(f[4], 10, 64)
		if err != nil {
			return d, fmt.Errorf("last handshake: %w", err)
		}
		if met > 0 {
			p.Handshake = time.Unix(met, 0)
		}
		d.Peers = append(d.Peers, p)
	}
	return d, nil
}

func (d *toolDevices) create(ctx context.Context, generation int64, private wgtypes.Key, taken []uint16) (uint16, error) {
	name := d.name(generation)
	if err := d.host.CreateLink(ctx, "wg", name); err != nil {
		return 0, fmt.Errorf("create the WireGuard interface %s: %w", name, err)
	}
	if _, err := d.run(ctx, "ifconfig", name, "mtu", strconv.Itoa(linkMTU), "up"); err != nil {
		return 0, err
	}
	return bindFreePort(taken, func(port int) (bool, error) {
		set := command.New("wg", "set", name, "listen-port", strconv.Itoa(port), "private-key", "/dev/stdin")
		set.Stdin = private.String() + "\n"
		_, err := d.host.Run(ctx, set) // last, because list considers an interface with a key finished
		return errors.Is(err, errPortInUse), err
	})
}

func (d *toolDevices) setPeers(ctx context.Context, generation int64, changes []peerChange) error {
	for _, c := range changes {
		argv := []string{"wg", "set", d.name(generation), "peer", c.Public}
		if c.remove {
			argv = append(argv, "remove")
		} else {
			interval := "off"
			if c.Calls {
				interval = strconv.Itoa(int(keepalive.Seconds()))
			}
			argv = append(argv, "endpoint", c.Endpoint.String(), "persistent-keepalive", interval, "allowed-ips", c.Inner.String()+"/32")
		}
		if _, err := d.run(ctx, argv...); err != nil {
			return err
		}
	}
	return nil
}

func (d *toolDevices) route(ctx context.Context, inner netip.Addr, routes map[netip.Addr]int64) error {
	// Tunnels work once the address exists. By then, nothing may leave in plain text.
	if err := d.host.Block(ctx); err != nil {
		return err
	}
	if err := d.setInner(ctx, inner); err != nil {
		return err
	}
	for addr := range d.routes {
		if _, wanted := routes[addr]; wanted {
			continue
		}
		if _, err := d.run(ctx, "route", "-n", "delete", "-host", addr.String()); err != nil && !errors.Is(err, command.ErrNoRoute) {
			return err
		}
		delete(d.routes, addr)
	}
	for addr, generation := range routes {
		if d.routes[addr] == generation {
			continue
		}
		// Without -ifp, a change can succeed and leave the route on the old interface.
		to := []string{"-host", addr.String(), "-interface", d.name(generation), "-ifp", d.name(generation)}
		_, err := d.run(ctx, append([]string{"route", "-n", "change"}, to...)...)
		if errors.Is(err, command.ErrNoRoute) {
			_, err = d.run(ctx, append([]string{"route", "-n", "add"}, to...)...)
		}
		if err != nil {
			return err
		}
		d.routes[addr] = generation
	}
	return nil
}

// setInner gives the loopback interface its address.
func (d *toolDevices) setInner(ctx context.Context, inner netip.Addr) error {
	if !inner.IsValid() {
		return nil
	}
	has, err := d.look(ctx, d.loopback())
	if errors.Is(err, bsdsys.ErrNoInterface) {
		err = d.host.CreateLink(ctx, "lo", d.loopback())
	}
	if err != nil || slices.Contains(has.Inet, netip.PrefixFrom(inner, inner.BitLen())) {
		return err
	}
	_, err = d.run(ctx, "ifconfig", d.loopback(), "inet", inner.String()+"/32", "up")
	return err
}

func (d *toolDevices) remove(ctx context.Context, generation int64) error {
	maps.DeleteFunc(d.routes, func(_ netip.Addr, g int64) bool { return g == generation })
	return d.host.DeleteLink(ctx, d.name(generation))
}

// clear removes the interfaces with keys. The inner address and the route that blocks datagrams stay until
// `satld cleanup`, because tunnels may still exist.
func (d *toolDevices) clear(ctx context.Context) error {
	all, err := d.list(ctx)
	for _, i := range all {
		err = errors.Join(err, d.remove(ctx, i.Generation))
	}
	return err
}

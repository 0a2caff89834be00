// SPDX-License-Identifier: BSD-2-Clause

package wireguard

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"satld/internal/host/bsdsys"
	"satld/internal/host/platform"
	"satld/internal/model/reason"
	"satld/network"
)

// netlinkDevices implements devices for Linux, with the kernel's WireGuard or a Process. Both are
// configured alike.
type netlinkDevices struct {
	underlay network.Underlay
	process  launcher
}

func newDevices(cfg Config) devices {
	if platform.OS == "freebsd" {
		return newToolDevices(cfg.Underlay, bsdsys.Host.Interface)
	}
	return &netlinkDevices{underlay: cfg.Underlay, process: launcher{self: cfg.Self, log: cfg.ProcessLog}}
}

// control runs f in the underlay with a client for WireGuard.
func (d *netlinkDevices) control(f func(c *wgctrl.Client) error) error {
	return d.underlay.Do(func() error {
		c, err := wgctrl.New()
		if err != nil {
			return fmt.Errorf("open WireGuard's configuration: %w", err)
		}
		return errors.Join(f(c), c.Close())
	})
}

func (d *netlinkDevices) name(generation int64) string {
	return linkName(d.underlay.Prefix(), generation)
}

func (d *netlinkDevices) list(context.Context) (out []device, err error) {
	if !d.underlay.Exists() {
		return nil, nil
	}
	err = d.control(func(c *wgctrl.Client) error {
		links, err := netlink.LinkList()
		if err != nil {
			return fmt.Errorf("list interfaces: %w", err)
		}
		for _, link := range links {
			generation, ok := generationOf(d.underlay.Prefix(), link.Attrs().Name)
			if !ok {
				continue
			}
			has, err := c.Device(link.Attrs().Name)
			if errors.Is(err, fs.ErrNotExist) || err == nil && (has.PrivateKey == wgtypes.Key{} || link.Attrs().Flags&net.FlagUp == 0) {
				err = netlink.LinkDel(link) // the daemon ended while it created the interface
				if err == nil {
					continue
				}
			}
			if err != nil {
				return fmt.Errorf("read the WireGuard interface %s: %w", link.Attrs().Name, err)
			}
			out = append(out, deviceOf(generation, has))
		}
		return nil
	})
	return out, err
}

func deviceOf(generation int64, has *wgtypes.Device) device {
	d := device{private: has.PrivateKey}
	d.Key = Key{Generation: generation, Public: has.PublicKey.String(), Port: uint16(has.ListenPort)}
	for _, p := range has.Peers {
		peer := Peer{Public: p.PublicKey.String(), Calls: p.PersistentKeepaliveInterval != 0}
		if p.LastHandshakeTime.Unix() > 0 {
			peer.Handshake = p.LastHandshakeTime
		}
		if p.Endpoint != nil {
			at := p.Endpoint.AddrPort()
			peer.Endpoint = netip.AddrPortFrom(at.Addr().Unmap(), at.Port())
		}
		if len(p.AllowedIPs) == 1 {
			addr, _ := netip.AddrFromSlice(p.AllowedIPs[0].IP)
			peer.Inner = addr.Unmap()
		}
		d.Peers = append(d.Peers, peer)
	}
	return d
}

func (d *netlinkDevices) create(ctx context.Context, generation int64, private wgtypes.Key, taken []uint16) (port uint16, err error) {
	name := d.name(generation)
	if err := d.addLink(ctx, name); err != nil {
		return 0, fmt.Errorf("create the WireGuard interface %s: %w", name, err)
	}
	err = d.control(func(c *wgctrl.Client) error {
		link, err := netlink.LinkByName(name)
		if err != nil {
			return err
		}
		if err := netlink.LinkSetUp(link); err != nil { // the kernel binds no port while it is down
			return err
		}
		port, err = bindFreePort(taken, func(port int) (bool, error) {
			err := c.ConfigureDevice(name, wgtypes.Config{ListenPort: &port})
			return errors.Is(err, unix.EADDRINUSE) || reason.UAPIPortInUse.Caused(err), err
		})
		if err != nil {
			return err
		}
		return c.ConfigureDevice(name, wgtypes.Config{PrivateKey: &private}) // last, because list considers an interface with a key finished
	})
	if err != nil {
		return 0, fmt.Errorf("configure the WireGuard interface %s: %w", name, err)
	}
	return port, nil
}

// addLink creates an interface in the underlay. Its own datagrams use the host's network.
func (d *netlinkDevices) addLink(ctx context.Context, name string) error {
	var below *os.File
	err := d.underlay.Do(func() (err error) { below, err = os.Open("/proc/thread-self/ns/net"); return err })
	if err != nil {
		return err
	}
	defer below.Close()
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.MTU, attrs.Namespace = name, linkMTU, netlink.NsFd(below.Fd())
	err = netlink.LinkAdd(&netlink.Wireguard{LinkAttrs: attrs})
	if errors.Is(err, unix.EOPNOTSUPP) {
		return d.process.start(ctx, name, d.underlay.Path())
	}
	return err
}

func (d *netlinkDevices) setPeers(_ context.Context, generation int64, changes []peerChange) error {
	cfg := wgtypes.Config{}
	for _, change := range changes {
		key, err := wgtypes.ParseKey(change.Public)
		if err != nil {
			return fmt.Errorf("key of the node at %s: %w", change.Endpoint.Addr(), err)
		}
		p := wgtypes.PeerConfig{PublicKey: key, Remove: change.remove}
		if !change.remove {
			p.Endpoint = net.UDPAddrFromAddrPort(change.Endpoint)
			interval := time.Duration(0)
			if change.Calls {
				interval = keepalive
			}
			p.PersistentKeepaliveInterval = &interval
			p.ReplaceAllowedIPs = true
			p.AllowedIPs = []net.IPNet{*only(change.Inner)}
		}
		cfg.Peers = append(cfg.Peers, p)
	}
	return d.control(func(c *wgctrl.Client) error {
		if err := c.ConfigureDevice(d.name(generation), cfg); err != nil {
			return fmt.Errorf("set the peers of %s: %w", d.name(generation), err)
		}
		return nil
	})
}

// only returns the prefix that contains one address.
func only(a netip.Addr) *net.IPNet {
	return &net.IPNet{IP: a.AsSlice(), Mask: net.CIDRMask(32, 32)}
}

func (d *netlinkDevices) route(_ context.Context, inner netip.Addr, routes map[netip.Addr]int64) error {
	return d.underlay.Do(func() error {
		if err := setInner(inner); err != nil {
			return fmt.Errorf("set the inner address %s: %w", inner, err)
		}
		want := make(map[netip.Addr]int) // the interface's index
		for addr, generation := range routes {
			link, err := netlink.LinkByName(d.name(generation))
			if err != nil {
				return fmt.Errorf("find %s: %w", d.name(generation), err)
			}
			want[addr] = link.Attrs().Index
		}
		has, err := netlink.RouteList(nil, netlink.FAMILY_V4)
		if err != nil {
			return fmt.Errorf("list routes: %w", err)
		}
		for _, r := range has {
			if r.Dst == nil {
				continue
			}
			addr, _ := netip.AddrFromSlice(r.Dst.IP)
			if want[addr.Unmap()] == r.LinkIndex {
				delete(want, addr.Unmap())
			} else if _, changes := want[addr.Unmap()]; !changes {
				if err := netlink.RouteDel(&r); err != nil && !errors.Is(err, unix.ESRCH) {
					return fmt.Errorf("delete the route to %s: %w", addr, err)
				}
			}
		}
		for addr, index := range want { // replacing one loses no packet
			if err := netlink.RouteReplace(&netlink.Route{Dst: only(addr), LinkIndex: index, Scope: netlink.SCOPE_LINK}); err != nil {
				return fmt.Errorf("set the route to %s: %w", addr, err)
			}
		}
		return nil
	})
}

// setInner makes addr the only address of the underlay's loopback beside 127.0.0.1, so that it
// belongs to no interface.
func setInner(addr netip.Addr) error {
	lo, err := netlink.LinkByName("lo")
	if err != nil {
		return err
	}
	if err := netlink.LinkSetUp(lo); err != nil {
		return err
	}
	has, err := netlink.AddrList(lo, netlink.FAMILY_V4)
	if err != nil {
		return err
	}
	for _, a := range has {
		if !a.IP.IsLoopback() && !a.IP.Equal(addr.AsSlice()) {
			if err := netlink.AddrDel(lo, &a); err != nil {
				return err
			}
		}
	}
	if !addr.IsValid() {
		return nil
	}
	return netlink.AddrReplace(lo, &netlink.Addr{IPNet: only(addr)})
}

func (d *netlinkDevices) remove(_ context.Context, generation int64) error {
	return d.underlay.Do(func() error {
		link, err := netlink.LinkByName(d.name(generation))
		if errors.As(err, new(netlink.LinkNotFoundError)) {
			return nil
		}
		if err == nil {
			err = netlink.LinkDel(link)
		}
		if err != nil {
			return fmt.Errorf("delete %s: %w", d.name(generation), err)
		}
		return nil
	})
}

func (d *netlinkDevices) clear(ctx context.Context) error { return d.underlay.Remove(ctx) }

// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"

	"github.com/containerd/errdefs"

	"satld/cluster/internal/rpc"
)

// advertiseAddr returns the host:port at which other nodes reach this one: want if it is set,
// or else the listening address. It replaces an unspecified host by one of this machine's
// addresses, and a missing port by the listening one.
func advertiseAddr(want string, listening net.Addr, local func() (netip.Addr, error)) (string, error) {
	lhost, lport, err := net.SplitHostPort(listening.String())
	if err != nil {
		return "", err
	}
	if want != "" {
		host, port, err := net.SplitHostPort(want)
		if err != nil {
			host, port = want, lport
		}
		if port == "0" {
			port = lport
		}
		if ip, err := netip.ParseAddr(host); host == "" || err == nil && ip.IsUnspecified() {
			return "", fmt.Errorf("other nodes cannot reach this one at %s: choose another address with --advertise-addr", want)
		}
		return net.JoinHostPort(host, port), nil
	}
	if ip, err := netip.ParseAddr(lhost); err != nil || !ip.IsUnspecified() {
		return net.JoinHostPort(lhost, lport), nil
	}
	ip, err := local()
	if err != nil {
		return "", err
	}
	return net.JoinHostPort(ip.String(), lport), nil
}

// givenAddr checks the address to advertise that an operator gave, if any. As in Docker, it
// may be the name of a network interface, which is replaced by its address.
func givenAddr(ctx context.Context, given string) (string, error) {
	if given == "" {
		return "", nil
	}
	host, port, err := net.SplitHostPort(given)
	if err != nil {
		host = given
	} else if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return "", fmt.Errorf("cannot advertise %s: invalid port %q", given, port)
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return given, nil
	}
	if at, ok, err := interfaceAddr(given); ok {
		return at, err
	}
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	if _, err := net.DefaultResolver.LookupHost(ctx, host); err != nil {
		return "", fmt.Errorf("cannot advertise %s: it is neither an address, nor a network interface, nor a known host name", host)
	}
	return given, nil
}

var errNoAddress = errors.New("it has no address")

// interfaceAddr replaces the name of a network interface, with or without a port, by its address.
// ok is false if there is no such interface.
func interfaceAddr(given string) (at string, ok bool, err error) {
	name, port, err := net.SplitHostPort(given)
	if err != nil {
		name, port = given, ""
	}
	if name == "" || ipOf(name).IsValid() {
		return given, false, nil
	}
	ifi, err := net.InterfaceByName(name)
	if err != nil {
		return given, false, nil
	}
	addrs, err := ifi.Addrs()
	if err != nil {
		return "", true, fmt.Errorf("list addresses of interface %s: %w", name, err)
	}
	ip := firstGlobal(addrs)
	switch {
	case !ip.IsValid():
		return "", true, fmt.Errorf("cannot advertise interface %s: %w", name, errNoAddress)
	case port == "":
		return ip.String(), true, nil
	}
	return net.JoinHostPort(ip.String(), port), true, nil
}

// firstGlobal returns the first global address, preferably IPv4.
func firstGlobal(addrs []net.Addr) (first netip.Addr) {
	for _, a := range addrs {
		p, err := netip.ParsePrefix(a.String())
		if err != nil || !p.Addr().IsGlobalUnicast() {
			continue
		}
		if p.Addr().Is4() {
			return p.Addr()
		}
		if !first.IsValid() {
			first = p.Addr()
		}
	}
	return first
}

// nextListener is open, and replaces the node's listener with the next membership. A nil one
// changes nothing.
type nextListener struct {
	*rpc.Listener
	node *Node
	addr string
	used bool
}

// relisten opens a listener on an address, "" for that of the configuration. It returns nil if the
// node listens there already.
func (n *Node) relisten(addr string) (*nextListener, error) {
	addr = cmp.Or(addr, n.cfg.ListenAddr)
	if addr == n.listen {
		return nil, nil
	}
	l, err := rpc.Listen(n.cfg.Sockets, addr)
	if err != nil {
		return nil, err
	}
	return &nextListener{Listener: l, node: n, addr: addr}, nil
}

// use makes it the node's listener. Call it while no membership is open.
func (l *nextListener) use() {
	if l == nil {
		return
	}
	_ = l.node.listener.Close()
	l.node.listener, l.node.listen, l.used = l.Listener, l.addr, true
}

// drop closes the listener unless it is in use.
func (l *nextListener) drop() {
	if l != nil && !l.used {
		_ = l.Close()
	}
}

// givenListenAddr checks the address to listen on that an operator gave, if any. As in Docker, the
// host may be the name of a network interface, and the default port is 2377.
func givenListenAddr(ctx context.Context, given string) (string, error) {
	if given == "" {
		return "", nil
	}
	host, port, err := net.SplitHostPort(given)
	if err != nil {
		host, port = given, defaultPort
	}
	if host != "" {
		if host, err = givenAddr(ctx, host); err != nil {
			return "", fmt.Errorf("invalid address to listen on: %w", err)
		}
	}
	return net.JoinHostPort(host, port), nil
}

// hostOf returns the host of an address with or without a port.
func hostOf(addr string) string {
	if host, _, err := net.SplitHostPort(addr); err == nil {
		return host
	}
	return addr
}

// Addresses are a node's addresses, as an operator gives them. Each may name a network
// interface. Empty ones select those of the configuration.
type Addresses struct {
	ListenAddr    string // host:port for other nodes
	AdvertiseAddr string // at which other nodes reach this one
	DataPathAddr  string // for the traffic of overlay networks; "" means the advertised one
}

// resolvedAddresses are Addresses without names of interfaces.
type resolvedAddresses struct {
	listener  *nextListener // nil: the node listens there already
	listen    string        // as given
	given     string        // the address to advertise, as given
	iface     string        // likewise, if that was the name of an interface
	advertise string
	dataPath  string
}

// resolve returns the addresses of this node in a cluster with the given other managers.
func (n *Node) resolve(ctx context.Context, a Addresses, managers []managerRecord) (r resolvedAddresses, err error) {
	defer func() {
		if err != nil {
			r.listener.drop()
			err = errdefs.ErrInvalidArgument.WithMessage(err.Error())
		}
	}()
	if r.listen, err = givenListenAddr(ctx, a.ListenAddr); err != nil {
		return r, err
	}
	if r.listener, err = n.relisten(r.listen); err != nil {
		return r, err
	}
	if r.given, err = givenAddr(ctx, a.AdvertiseAddr); err != nil {
		return r, err
	}
	if r.given != a.AdvertiseAddr {
		r.iface = a.AdvertiseAddr
	}
	if r.given == "" && r.listen != "" {
		r.given = hostOf(n.cfg.AdvertiseAddr) // its port is that of another listener
	}
	on := n.listener
	if r.listener != nil {
		on = r.listener.Listener
	}
	if r.advertise, _, err = n.cfg.chooseAddr(ctx, clusterRecord{Advertise: r.given, Managers: managers}, false, on.Addr()); err != nil {
		return r, err
	}
	if r.dataPath, err = givenAddr(ctx, a.DataPathAddr); err != nil {
		return r, fmt.Errorf("data path address: %w", err)
	}
	if _, err := netip.ParseAddr(r.dataPath); r.dataPath != "" && err != nil {
		return r, fmt.Errorf("invalid data path address %q: want an IP address or a network interface", a.DataPathAddr)
	}
	return r, nil
}

// fill records the addresses.
func (r resolvedAddresses) fill(record *clusterRecord) {
	record.Listen, record.Advertise, record.DataPath = r.listen, r.given, r.dataPath
	record.Interface, record.Address = r.iface, r.advertise
}

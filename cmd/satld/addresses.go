// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"satld/internal/host/platform"
)

// setting is the value of a flag.
type setting struct{ flag, value string }

// listenAddrs returns the TCP addresses that the daemon listens on.
func (c Config) listenAddrs() []setting {
	addrs := []setting{{"listen-addr", c.ListenAddr}}
	for _, a := range []setting{{"metrics-addr", c.MetricsAddr}, {"dashboard-addr", c.DashboardAddr}, {"apps-addr", c.AppsAddr}} {
		if a.value != "" {
			addrs = append(addrs, a)
		}
	}
	return addrs
}

// checkAddresses checks the form of the addresses to listen on and to advertise.
func (c Config) checkAddresses() error {
	addrs := c.listenAddrs()
	var parsed []listenAddr
	for _, a := range addrs {
		at, err := parseListenAddr(a.value)
		if err != nil {
			return invalid(a.flag, a.value, err.Error())
		}
		for i, other := range parsed {
			if at.collides(other) {
				return invalid(a.flag, a.value, "has the same port as --"+addrs[i].flag+" "+addrs[i].value)
			}
		}
		parsed = append(parsed, at)
	}
	if err := checkAdvertiseAddr(c.AdvertiseAddr); err != nil {
		return invalid("advertise-addr", c.AdvertiseAddr, err.Error())
	}
	return nil
}

// listenAddr is a TCP address to listen on.
type listenAddr struct {
	host string // "" for all addresses
	port int    // 0 lets the system choose
}

var errPort = errors.New("must end with a port from 0 to 65535")

func parseListenAddr(addr string) (listenAddr, error) {
	host, service, err := net.SplitHostPort(addr)
	if err != nil {
		return listenAddr{}, errors.New("must be host:port")
	}
	port, err := net.LookupPort("tcp", service)
	if err != nil {
		return listenAddr{}, errPort
	}
	if isWildcard(host) {
		return listenAddr{port: port}, nil
	}
	return listenAddr{host, port}, checkHostName(host)
}

// collides reports whether a program cannot listen on both addresses. FreeBSD lets one address have a port
// that is also open on all of them.
func (a listenAddr) collides(b listenAddr) bool {
	return a.port != 0 && a.port == b.port && (a.host == b.host || platform.OS != "freebsd" && (a.host == "" || b.host == ""))
}

func checkAdvertiseAddr(addr string) error {
	if addr == "" {
		return nil
	}
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		host, port = addr, "0"
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return errPort
	}
	if isWildcard(host) {
		return errors.New("must name one address, at which other nodes can reach this one")
	}
	return checkHostName(host)
}

// isWildcard reports whether host stands for all addresses of the machine.
func isWildcard(host string) bool {
	ip, err := netip.ParseAddr(cmp.Or(host, "::"))
	return err == nil && ip.IsUnspecified()
}

// hostName matches the names of hosts and interfaces.
var hostName = regexp.MustCompile(`^([\w@+-]{1,63}\.)*[\w@+-]{1,63}\.?$`)

func checkHostName(host string) error {
	if _, err := netip.ParseAddr(host); err == nil || hostName.MatchString(host) && strings.Trim(host, "0123456789.") != "" {
		return nil
	}
	return errors.New("must begin with an IP address or a name")
}

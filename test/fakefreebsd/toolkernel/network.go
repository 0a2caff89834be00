// SPDX-License-Identifier: BSD-2-Clause

package toolkernel

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
)

// ifconfig turns the messages of ifconfig(8) into the errors of the system calls.
func (k kernel) ifconfig(ctx context.Context, args ...string) (string, error) {
	out, err := k.run(ctx, append([]string{"ifconfig"}, args...)...)
	switch {
	case errors.Is(err, command.ErrNoInterface):
		err = fmt.Errorf("%w: %w", err, bsdsys.ErrNoInterface)
	case errors.Is(err, command.ErrInterfaceExists):
		err = fmt.Errorf("%w: %w", err, fs.ErrExist)
	}
	return out, err
}

func (k kernel) Interfaces(ctx context.Context) ([]bsdsys.Interface, error) {
	out, err := k.ifconfig(ctx, "-a")
	return ParseIfconfig(out), err
}

func (k kernel) Interface(ctx context.Context, name string) (bsdsys.Interface, error) {
	out, err := k.ifconfig(ctx, name)
	if found := ParseIfconfig(out); len(found) == 1 {
		return found[0], err
	}
	return bsdsys.Interface{}, cmp.Or(err, fmt.Errorf("ifconfig printed %q", out))
}

func (k kernel) Change(ctx context.Context, c bsdsys.Change) error {
	if len(c.Settings) == 0 {
		return nil
	}
	_, err := k.ifconfig(ctx, strings.Fields(c.String())...)
	return err
}

// WatchLinks reports nothing, so tests depend on the periodic repair.
func (kernel) WatchLinks(ctx context.Context, _ func()) error {
	<-ctx.Done()
	return nil
}

func (k kernel) RouteMTU(ctx context.Context, to netip.Addr) (int, error) {
	out, err := k.run(ctx, "route", "-n", "get", to.String())
	// Without a route, that of FreeBSD 14 prints the same message, but succeeds.
	if errors.Is(err, command.Message("route has not been found")) || err == nil && out == "" {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	return parseRouteMTU(out)
}

func (k kernel) AddBlackhole(ctx context.Context, to netip.Prefix) error {
	_, err := k.run(ctx, "route", "-n", "add", "-net", to.String(), "127.0.0.1", "-blackhole")
	if errors.Is(err, command.ErrFileExists) || errors.Is(err, command.ErrRouteExists) {
		return nil
	}
	return err
}

func (k kernel) BridgeAddrs(ctx context.Context, bridge string) (map[string]bsdsys.BridgeAddr, error) {
	out, err := k.ifconfig(ctx, bridge, "addr")
	return parseBridgeAddrs(out), err
}

func (k kernel) Proxies(ctx context.Context, name string, ipv6 bool) (map[netip.Addr]string, error) {
	if ipv6 {
		out, err := k.run(ctx, "ndp", "-an")
		return parseNDP(out, name), err
	}
	out, err := k.run(ctx, "arp", "-an", "-i", name)
	return parseARP(out), err
}

func (k kernel) SetProxies(ctx context.Context, _ string, changes map[netip.Addr]string) (err error) {
	tool, flag, lines := "arp", "pub", ""
	for _, addr := range slices.SortedFunc(maps.Keys(changes), netip.Addr.Compare) {
		if addr.Is6() {
			tool, flag = "ndp", "proxy"
		}
		if mac := changes[addr]; mac != "" {
			lines += fmt.Sprintln(addr, mac, flag)
		} else if _, err := k.run(ctx, tool, "-d", addr.String()); err != nil {
			return err
		}
	}
	if lines != "" {
		_, err = k.Run(ctx, command.Command{Argv: []string{tool, "-f", "/dev/stdin"}, Stdin: lines})
	}
	return err
}

// parseRouteMTU returns the MTU in the output of `route get`, which ends in a table of one row.
func parseRouteMTU(text string) (int, error) {
	var head []string
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if at := slices.Index(head, "mtu"); at >= 0 && at < len(fields) {
			return strconv.Atoi(fields[at])
		}
		head = fields
	}
	return 0, fmt.Errorf("route printed no MTU: %q", text)
}

// parseBridgeAddrs parses `ifconfig BRIDGE addr`, one address a line:
//
//	02:42:0a:59:01:08 Vlan1 sx0123456789 0 flags=1<STATIC>
func parseBridgeAddrs(text string) map[string]bsdsys.BridgeAddr {
	out := make(map[string]bsdsys.BridgeAddr)
	for lines := bufio.NewScanner(strings.NewReader(text)); lines.Scan(); {
		f := strings.Fields(lines.Text())
		if len(f) < 3 {
			continue
		}
		if mac, err := net.ParseMAC(f[0]); err == nil {
			out[mac.String()] = bsdsys.BridgeAddr{Port: f[2], Static: slices.Contains(flagsIn(lines.Text()), "STATIC")}
		}
	}
	return out
}

// parseARP parses `arp -an` and returns the published entries, for which the host
// answers ARP requests.
//
//	? (10.89.1.8) at 02:42:0a:59:01:08 on sb0123456789 permanent published [bridge]
func parseARP(text string) map[netip.Addr]string {
	out := make(map[netip.Addr]string)
	for lines := bufio.NewScanner(strings.NewReader(text)); lines.Scan(); {
		f := strings.Fields(lines.Text())
		if len(f) < 4 || f[2] != "at" || !slices.Contains(f, "published") {
			continue
		}
		if addr, err := netip.ParseAddr(strings.Trim(f[1], "()")); err == nil {
			out[addr] = f[3]
		}
	}
	return out
}

// parseNDP parses `ndp -an` and returns the proxy entries of a bridge, for which the
// host answers neighbour solicitations.
//
//	fd00:1::8    02:42:0a:59:01:08 sb0123456789 permanent R p
func parseNDP(text, bridge string) map[netip.Addr]string {
	out := make(map[netip.Addr]string)
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) < 6 || f[2] != bridge || !strings.Contains(f[5], "p") {
			continue
		}
		if addr, err := netip.ParseAddr(f[0]); err == nil {
			out[addr] = f[1]
		}
	}
	return out
}

// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"sync"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
)

// InnerPool is where nodes get their addresses in the Underlay from. Only FreeBSD hosts see them.
// RFC 2544 reserves the range for tests of devices, so nothing else uses it.
var InnerPool = netip.MustParsePrefix("198.18.0.0/15")

// Underlay is where the tunnels of encrypted overlay networks send their datagrams. On Linux
// it is a network namespace that has no other way out than the interfaces that encrypt. Nothing
// can therefore leave it in plain text, and nothing that was not encrypted can enter. On FreeBSD
// it is the host's own network, where a route and a rule of the packet filter have the same effect.
type Underlay struct {
	path     string // of the namespace; "" on FreeBSD
	mark     mark
	creating *sync.Mutex    // held while the namespace is created or deleted
	tools    *ifconfigLinks // on FreeBSD
}

// Underlay returns the underlay of this daemon. It may not exist yet.
func (m *Manager) Underlay() Underlay { return m.links.underlay() }

// Path returns the path of the namespace, or "" on FreeBSD.
func (u Underlay) Path() string { return u.path }

// Prefix returns the beginning of the names of the interfaces that encrypt. No other daemon
// on the host uses it.
func (u Underlay) Prefix() string { return "sw" + hash(7, string(u.mark), "wireguard") }

// underlay returns the underlay on FreeBSD.
func (l *ifconfigLinks) underlay() Underlay { return Underlay{mark: l.mark, tools: l} }

// The following methods are for FreeBSD.

// Run runs a tool of the system.
func (u Underlay) Run(ctx context.Context, c command.Command) (string, error) {
	return u.tools.run(ctx, c)
}

// Links returns the names of the interfaces that CreateLink has created.
func (u Underlay) Links(ctx context.Context) (names []string, err error) {
	all, err := u.tools.owned(ctx)
	for _, l := range all {
		if l.Kind == "w" {
			names = append(names, l.Name)
		}
	}
	return names, err
}

// CreateLink creates an interface of a kind, such as wg(4), and marks it as ours.
func (u Underlay) CreateLink(ctx context.Context, kind, name string) error {
	return u.tools.maker.make(ctx, []string{kind}, unfinished{For: "underlay", As: name}, func(made string, _ int) []bsdsys.Change {
		return []bsdsys.Change{u.mark.marking(made, "w", "underlay", name)}
	})
}

// DeleteLink deletes an interface if it exists and is ours.
func (u Underlay) DeleteLink(ctx context.Context, name string) error {
	return u.tools.deleteLink(ctx, name)
}

// Block makes the host drop datagrams for inner addresses without a route of their own. Otherwise they would
// leave through the default route, in plain text.
func (u Underlay) Block(ctx context.Context) error {
	if err := u.tools.kernel.AddBlackhole(ctx, InnerPool); err != nil {
		return fmt.Errorf("block unencrypted datagrams to %s: %w", InnerPool, err)
	}
	return nil
}

// unblock undoes Block.
func (u Underlay) unblock(ctx context.Context) error {
	routes, err := u.Run(ctx, command.New("netstat", "-rn", "-f", "inet"))
	if err != nil || !strings.Contains(routes, InnerPool.String()) {
		return err
	}
	_, err = u.Run(ctx, command.New("route", "-n", "delete", "-net", InnerPool.String()))
	return err
}

// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"slices"
	"strings"

	"github.com/containerd/errdefs"

	"satld/internal/host/finding"
)

const (
	addressTopic    finding.Topic = "addresses"
	forwardingTopic finding.Topic = "forwarding"
	offloadTopic    finding.Topic = "offload"
)

// Report has the findings about the host's network, and what its firewalls must let pass.
type Report struct {
	Findings   []finding.Finding
	Bridges    []string       // the names of all present and future bridges; a * stands for any ending
	Group      string         // see Manager.Group
	Subnets    []netip.Prefix // the default network's, and one with IPv6 if any is routed
	Networks   []Network      // the default network counts even before it exists
	Uplinks    []string       // on FreeBSD, see Manager.Uplinks
	TunnelPort int            // UDP, of networks that are not encrypted
	Encrypted  bool           // there is an encrypted network
	Tunnels    bool           // there are tunnels to other nodes
}

// Check reports on the host for a state directory, which need not exist. It changes nothing, and a daemon may be running.
func Check(ctx context.Context, cfg Config) Report {
	m, err := newManager(&cfg)
	if err != nil {
		return Report{Findings: []finding.Finding{addressTopic.Unchecked(err)}}
	}
	s, err := peekState(cfg)
	r := m.check(ctx, cfg, s, err)
	if jails, ok := m.links.(*ifconfigLinks); ok && !slices.ContainsFunc(s.networks(), Network.OnLAN) {
		r.Findings = append(r.Findings, jails.bridgeNote(ctx)...)
	}
	return r
}

// peekState reads the state without repairing its file. After an error the state is empty.
func peekState(cfg Config) (*state, error) {
	s, err := readState(cfg.path(leasesFile), "")
	if s != nil { // perhaps without a change that the daemon is writing
		return s, nil
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, errDamaged) {
		err = nil
	}
	return newState(""), err
}

// Check is the function Check for the Manager that was opened with cfg, without the advice for rc.conf.
func (m *Manager) Check(ctx context.Context, cfg Config) Report {
	return m.check(ctx, cfg, m.file.get(), nil)
}

// check reports on the host. err is why s is unknown.
func (m *Manager) check(ctx context.Context, cfg Config, s *state, err error) Report {
	var l layout
	if err == nil {
		l, err = survey(ctx, cfg, m.links, s)
	}
	r := Report{Bridges: []string{cfg.Name, bridgePrefix + "*"}, Group: m.Group(), TunnelPort: vxlanPort}
	exists, ours, lookErr := m.links.exists(ctx, cfg.Name)
	if err = errors.Join(err, lookErr); err != nil {
		r.Findings, l.Network = []finding.Finding{addressTopic.Unchecked(err)}, DefaultPool
	} else {
		r.Findings = l.findings(cfg.PoolCommand)
	}
	if exists && !ours {
		r.Findings = append(r.Findings, addressTopic.Failure(nameTaken(cfg.Name), ""))
	}
	r.Findings = append(r.Findings, m.links.findings(ctx, l.networks, ours)...)
	r.Findings = append(r.Findings, parentFindings(ctx, m.links, s.networks())...)
	r.Subnets = []netip.Prefix{ownSubnet(l.Network)}
	if r.Networks = l.networks; len(l.networks) == 0 {
		r.Networks = []Network{{ID: DefaultID, Bridge: cfg.Name, Subnet: r.Subnets[0]}}
	}
	if r.Uplinks, err = m.Uplinks(ctx); err != nil && !errdefs.IsNotImplemented(err) {
		r.Findings = append(r.Findings, addressTopic.Unchecked(err))
	}
	if i := slices.IndexFunc(l.networks, Network.routes6); i >= 0 {
		r.Subnets = append(r.Subnets, l.networks[i].Subnet6)
	}
	for _, n := range l.networks {
		if n.ID != DefaultID && !strings.HasPrefix(n.Bridge, bridgePrefix) {
			r.Bridges = append(r.Bridges, n.Bridge)
		}
		if r.Encrypted = r.Encrypted || n.Encrypted; n.VNI == 0 {
			continue
		}
		if !n.Encrypted { // all of a cluster's have the same port
			r.TunnelPort = n.port()
		}
		if !r.Tunnels {
			if _, r.Tunnels, err = m.links.exists(ctx, m.mark.tunnel(n.ID)); err != nil {
				r.Findings = append(r.Findings, addressTopic.Unchecked(err))
			}
		}
	}
	return r
}

// routes6 reports whether the host must forward IPv6 for the network.
func (n Network) routes6() bool { return n.Subnet6.IsValid() && !n.Internal }

func (l layout) findings(poolCommand func(netip.Prefix) string) (out []finding.Finding) {
	for _, c := range l.conflicts() {
		f := addressTopic.Warning(c.String()+": "+c.Fix, "")
		if c.free.IsValid() && poolCommand != nil {
			f.Text, f.Fix = f.Text+", and restart satld", poolCommand(c.free)
		}
		if c.Fatal {
			f.Severity = finding.Failure
		}
		out = append(out, f)
	}
	out = append(out, l.hiddenRoutes()...)
	if len(out) == 0 {
		out = append(out, addressTopic.OK(fmt.Sprintf("the network pool %s conflicts with no interface or route", l.Network)))
	}
	return out
}

func nameTaken(bridge string) string {
	return "interface " + bridge + " exists and does not belong to this state directory: choose another name with --network-name"
}

// forwarding returns the finding for a sysctl that makes the host forward, given the result of reading it.
func forwarding(what, oid, value string, err error, fix string) finding.Finding {
	switch {
	case err != nil:
		return forwardingTopic.Unchecked(err)
	case strings.TrimSpace(value) == "0":
		return forwardingTopic.Warning(fmt.Sprintf("this host does not forward %s (%s=0): tasks have no way out, and published ports no way in", what, oid), fix)
	}
	return forwardingTopic.OK("this host forwards " + what)
}

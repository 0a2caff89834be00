// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"satld/cmd/satld/internal/filterlimits"
	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
	"satld/internal/host/finding"
	"satld/internal/host/firewall"
	"satld/internal/host/meter"
	"satld/internal/host/sockets"
	"satld/internal/model/diskspace"
	"satld/jail"
	"satld/network"
	"satld/network/wireguard"
	"satld/pf"
	"satld/traffic/nft"
)

const (
	configTopic finding.Topic = "configuration"
	diskTopic   finding.Topic = "disk"
	resetTopic  finding.Topic = "connections"
)

// checkup has the results that a daemon gets from its open parts, and `satld doctor` without them.
type checkup struct {
	runtime  []finding.Finding
	networks network.Report
	nft      func() finding.Finding
	served   []firewall.Port // see firewall.Needs
	served6  []firewall.Port
}

// findings returns the results of all checks of the host, for the start, `docker info` and `satld doctor`.
func (c Config) findings(ctx context.Context, u checkup) []finding.Finding {
	return slices.Concat(c.remarks(), u.runtime, jail.CheckDevices(ctx), u.networks.Findings, c.checkFilter(ctx, u), filterlimits.Check(ctx),
		resetFindings(sockets.CheckDrop()), c.checkDataset(ctx), []finding.Finding{protect(), checkDisk(ctx, c.StateDir)})
}

// findings checks the host of a running daemon. Each tool has a time limit of its own.
func (d *daemon) findings() []finding.Finding {
	ctx := context.Background()
	u := checkup{runtime: d.host.runtime.Findings(), networks: d.host.networks.Check(ctx, d.cfg.networks(d.log))}
	if r := d.host.serving; r != nil {
		u.served, u.served6 = proxiedPorts(d.pools())
		if filter, ok := r.packetFilter.(*nft.Redirector); ok {
			u.nft = filter.Finding
		}
	}
	return d.cfg.findings(ctx, u)
}

// warnings returns those of `docker info`: about the host, its part in the cluster, and records that cannot be read.
func (d *daemon) warnings() []string {
	return slices.Concat(d.checks.warnings(), d.clusterWarnings(), d.host.images.Warnings(), d.volumes.Warnings(), d.exec.Warnings())
}

// remarks returns what is unusual in a valid configuration.
func (c Config) remarks() (out []finding.Finding) {
	for _, w := range []string{c.certValidityWarning(), c.NodeHealth.warning()} {
		if w != "" {
			out = append(out, configTopic.Warning(w, ""))
		}
	}
	for _, n := range c.satlNotes() {
		out = append(out, configTopic.Note(n, ""))
	}
	return out
}

// resetFindings says what is lost if sockets.CheckDrop has returned err.
func resetFindings(err error) []finding.Finding {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, sockets.ErrCannotDrop): // only another kernel helps, so it is no warning
		const loss = ": clients with open connections, such as proxies and gRPC clients, stay with an unhealthy task until it stops"
		return []finding.Finding{resetTopic.Note(sockets.ErrCannotDrop.Error()+loss, "")}
	}
	return []finding.Finding{resetTopic.Unchecked(err)}
}

var errNeedsRoot = errors.New("needs root")

// checkFilter checks the packet filter that --redirect names, and other firewalls.
func (c Config) checkFilter(ctx context.Context, u checkup) []finding.Finding {
	switch {
	case c.Redirect == "off":
		return []finding.Finding{firewall.Topic.Note("not checked: with --redirect off, satld publishes no ports and translates no addresses", "")}
	case os.Geteuid() != 0:
		own := pf.Topic
		if c.Redirect == "nft" {
			own = nft.Topic
		}
		return []finding.Finding{own.Unchecked(errNeedsRoot), firewall.Topic.Unchecked(errNeedsRoot)}
	case c.Redirect != "nft":
		return append(c.checkPF(ctx, u.networks), checkIPFW(ctx, u.networks.Bridges))
	}
	own := u.nft()
	if own.Severity == finding.Failure {
		return []finding.Finding{own, firewall.Topic.Unchecked(errors.New("nft does not work"))}
	}
	return append([]finding.Finding{own}, firewall.Check(ctx, command.Run, firewall.Needs{
		Bridges: u.networks.Bridges, Subnets: u.networks.Subnets, Served: u.served, Served6: u.served6,
		Nodes: c.nodePorts(u.networks), Clustered: u.networks.Tunnels,
	})...)
}

// checkPF compares pf.conf with what the networks need.
func (c Config) checkPF(ctx context.Context, r network.Report) []finding.Finding {
	uplinks := func(context.Context) ([]string, error) { return r.Uplinks, nil }
	return pf.Check(ctx, pf.Config{Group: r.Group, Networks: subnetsOf(r.Networks), Uplinks: c.uplinksOr(uplinks), CheckOnly: c.Redirect == pfCheck}, r.Subnets)
}

// nodePorts returns the ports that other nodes connect to.
func (c Config) nodePorts(r network.Report) []firewall.Port {
	at, _ := parseListenAddr(c.ListenAddr) // load has checked it
	if ip, _ := netip.ParseAddr(at.host); ip.IsLoopback() || at.host == "localhost" || at.port == 0 {
		return nil
	}
	ports := []firewall.Port{{Proto: "tcp", First: at.port}, {Proto: "udp", First: r.TunnelPort}}
	if r.Encrypted {
		ports = append(ports, firewall.Port{Proto: "udp", First: wireguard.FirstPort, Last: wireguard.FirstPort + 2})
	}
	return ports
}

// checkIPFW returns a note if ipfw(8) filters beside pf. Its rules are not read.
func checkIPFW(ctx context.Context, bridges []string) finding.Finding {
	switch on, err := bsdsys.Host.Number(ctx, "net.inet.ip.fw.enable"); {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return firewall.Topic.Unchecked(err)
	case on == 1:
		return firewall.Topic.Note("ipfw filters too: its rules must pass the published ports and the packets on satld's bridges",
			"for b in '"+strings.Join(bridges, "' '")+`'; do ipfw add 1 allow ip from any to any via "$b"; done`)
	}
	return firewall.Topic.OK("ipfw is off")
}

// checkDisk checks the free space on the file system that has, or will have, the state directory.
func checkDisk(ctx context.Context, dir string) finding.Finding {
	usage, err := meter.New(dir, slog.Default()).Usage(ctx)
	for at := dir; at != "/" && (errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission)); {
		at = filepath.Dir(at)
		usage, err = meter.Stat(at)
	}
	if err != nil {
		return diskTopic.Unchecked(err)
	}
	if usage.Size == 0 {
		return diskTopic.Unchecked(fmt.Errorf("the file system of %s is read-only, or has no size", dir))
	}
	disk := diskspace.Disk{}.Next(usage)
	state := dir + " " + disk.State()
	if disk.Level == diskspace.Enough {
		return diskTopic.OK(state)
	}
	if disk.Pool.Name != "" {
		return diskTopic.Warning(state+": pulls, builds and writes to volumes may fail", disk.Pool.Command())
	}
	return diskTopic.Warning(state+": pulls, builds and logs may fail", "satl system prune --all")
}

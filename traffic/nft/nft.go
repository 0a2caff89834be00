// SPDX-License-Identifier: BSD-2-Clause

// Package nft redirects published ports and routes container networks with
// nftables.
//
// It reads and writes its own tables, one for IPv4 and one for IPv6. Each write is one transaction
// of nft(8), so that the rules are in force at all times. Connections are cut through netlink.
// Connections over IPv6 to ::1, and those to endpoints without an IPv6 address, are left to
// package forward.
//
// What the host's other rules drop stays dropped: an accept in one nftables table
// does not override a drop in another. Package firewall finds such rules.
//
// Containers in an internal network cannot reach other hosts, and publish ports to
// this host only.
package nft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"regexp"
	"slices"
	"sync"
	"time"

	"satld/internal/command"
	"satld/traffic/redirect"
)

// Timeout bounds each call of nft(8) and each answer of the conntrack table. If
// calls of nft(8) run out of time, the next ones get more, up to maxTimeout.
const (
	Timeout    = 2 * time.Second
	maxTimeout = 16 * time.Second
)

// Messages of nft(8).
const (
	errExists      command.Message = "File exists"
	errRedeclared  command.Message = "with different declaration" // errUnsupported, as nft 1.1 words it
	errUnsupported command.Message = "Operation not supported"
	errNoTable     command.Message = "No such file or directory"
)

// Config of a Redirector.
type Config struct {
	Table  string       // name of our table; daemons on the same host need different ones
	Egress string       // the only interface through which tasks reach other networks; "": any
	Logger *slog.Logger // nil: slog.Default
}

// Redirector implements traffic.Redirector with one nftables table.
type Redirector struct {
	table  string
	egress string
	log    *slog.Logger
	run    command.Runner

	families  []family // that the kernel supports
	lacksIPv6 error    // why ipv6 is not one of them although the host has IPv6

	mu      sync.Mutex        // serialises calls of nft(8) and guards what follows
	written map[family][]rule // by the last Apply; nil before the first one
	audited uint32            // the generation in which the tables were last found to hold written; 0: none
	subnets []redirect.Subnet
	routed6 bool                // an Apply had an IPv6 subnet; stays set for the connections that it leaves
	strays  map[family][]string // empty chains of an earlier daemon's pools, for the next Apply to delete
}

var tableName = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_]{0,30}$`)

// New returns a Redirector. It writes nothing before the first Apply, and fails if
// nft(8) is not installed.
func New(cfg Config) (*Redirector, error) {
	if !tableName.MatchString(cfg.Table) {
		return nil, fmt.Errorf("invalid nft table name %q: use up to 31 letters, digits and '_'", cfg.Table)
	}
	if _, err := exec.LookPath("nft"); err != nil {
		return nil, fmt.Errorf("published ports and routing need nft (Debian: apt install nftables): %w", err)
	}
	log := cmp.Or(cfg.Logger, slog.Default())
	timeout := &command.AdaptiveTimeout{Min: Timeout, Max: maxTimeout}
	r := &Redirector{table: cfg.Table, egress: cfg.Egress, log: log, run: timeout.Runner(command.Run), families: []family{ipv4}, strays: make(map[family][]string)}
	r.tryIPv6(context.Background())
	return r, nil
}

func (r *Redirector) nft(ctx context.Context, stdin string, args ...string) (stdout string, err error) {
	return r.run(ctx, command.Command{Argv: append([]string{"nft"}, args...), Stdin: stdin})
}

// Apply makes the tables hold exactly rules, in one transaction. It writes them even if they have
// not changed.
func (r *Redirector) Apply(ctx context.Context, rules redirect.Rules) error {
	if err := check(rules); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	want := make(map[family][]rule)
	text := ""
	for _, f := range r.families {
		want[f] = plan(rules, r.egress, f)
		text += script(f, r.table, want[f]) + chainRemoval(f, r.table, append(virtualChains(r.written[f]), r.strays[f]...), want[f])
	}
	_, err := r.nft(ctx, text, "-f", "-")
	if errors.Is(err, errExists) || errors.Is(err, errUnsupported) || errors.Is(err, errRedeclared) {
		// A chain has another hook or priority than ours, by an older version or a
		// manual change. (Which error it is depends on the kernel.) Recreate the
		// table, still in one transaction; but a packet that is under way then may
		// meet neither the old chains nor the new ones.
		r.log.Warn("nft table has chains of another kind; recreating it", "table", r.table, "err", err)
		_, err = r.nft(ctx, r.removal()+text, "-f", "-")
	}
	if err != nil {
		return fmt.Errorf("write nft table %s: %w", r.table, err)
	}
	r.written, r.subnets, r.audited = want, rules.Subnets, 0
	r.routed6 = r.routed6 || slices.ContainsFunc(rules.Subnets, func(s redirect.Subnet) bool { return s.Prefix.Addr().Is6() })
	clear(r.strays)
	return nil
}

// removal returns the input of nft(8) that deletes the tables of all families.
func (r *Redirector) removal() (text string) {
	for _, f := range r.families {
		text += removal(f, r.table)
	}
	return text
}

// Audit reports whether the tables hold the rules that the last Apply wrote, in
// order. Before the first Apply it returns true. It lists the tables only if the kernel's
// rules have changed since the last Audit that returned true.
func (r *Redirector) Audit(ctx context.Context) (same bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.written == nil {
		return true, nil
	}
	// Read before the listing: what changes after this is seen by the next Audit.
	gen, err := generation()
	if err != nil {
		r.log.Debug("cannot tell whether nftables rules have changed", "err", err)
	} else if gen == r.audited {
		return true, nil
	}
	for _, f := range r.families {
		listing, err := r.nft(ctx, "", "-j", "list", "table", string(f), r.table)
		if errors.Is(err, errNoTable) {
			return false, nil
		}
		if err != nil {
			return false, fmt.Errorf("list nft table %s: %w", r.table, err)
		}
		r.strays[f] = strayChains(listing, r.written[f])
		if same, err = holds([]byte(listing), r.written[f]); !same {
			return false, err
		}
	}
	r.audited = gen
	return true, nil
}

// Clear deletes the table.
func (r *Redirector) Clear(ctx context.Context) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, err := r.nft(ctx, r.removal(), "-f", "-"); err != nil {
		return fmt.Errorf("delete nft table %s: %w", r.table, err)
	}
	r.written, r.subnets = nil, nil
	return nil
}

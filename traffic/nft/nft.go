// SPDX-License-Identifier: BSD-2-Clause

// Package nft redirects published ports and routes container networks with
// nftables.
//
// It reads and writes its own tables, one for IPv4 and one for IPv6. Their fixed rules (rules.go) depend
// on the networks, and look packets up in sets and maps, which lead to a chain for each pool (pools.go).
// So a packet costs the same however many services there are. Only a long range of ports has fixed rules of its own (ranges.go).
//
// Each write is one transaction, so that the rules are in force at all times. It has only the chains and
// elements that differ (change.go), and goes over netlink; or through nft(8) if the fixed rules have changed (script.go).
// nft(8) writes the whole tables at first, after a failure, and when an audit finds them changed. After another
// program's transaction, it also does so for a change of the fixed rules or a periodic write. A copy of the tables
// that other programs cannot delete serves while a firewall's reload has flushed them (standby_linux.go).
//
// Connections are cut through netlink. Those over IPv6 to ::1, and those to endpoints without an
// IPv6 address, are left to package forward.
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
	"os"
	"os/exec"
	"regexp"
	"slices"
	"sync"
	"time"

	"satld/internal/host/command"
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
	errBusy        command.Message = "Device or resource busy"
	errUnsupported command.Message = "Operation not supported"
	errNoTable     command.Message = "No such file or directory"
)

// errOutdated means that the ruleset is not of the generation that a transaction was made for.
var errOutdated = errors.New("nftables rules have changed")

// Config of a Redirector.
type Config struct {
	Table  string       // name of our table; daemons on the same host need different ones
	Egress string       // the only interface through which tasks reach other networks; "": any
	Logger *slog.Logger // nil: slog.Default
	Keeper Keeper       // nil: nothing protects the rules from a flush after this process has ended
}

// Keeper keeps a socket open between two daemons. *forward.Forwarder implements it.
type Keeper interface {
	// Keep returns a copy of the socket that it has, which it first gets from open if there is none.
	Keep(open func() (*os.File, error)) (*os.File, error)
}

// Redirector implements traffic.Redirector with one nftables table.
type Redirector struct {
	table  string
	egress string
	log    *slog.Logger
	run    command.Runner

	families  []family // that the kernel supports
	lacksIPv6 error    // why ipv6 is not one of them although the host has IPv6

	mu      sync.Mutex      // serialises calls of nft(8) and guards what follows
	kernel  kernel          // for all but Watch and Cut
	written *redirect.Rules // by the last Apply, normalised; nil before the first one
	known   uint32          // the ruleset's generation unless another program has changed it; 0: write the whole tables
	audited bool            // known rests on an Audit, which does not see every kind of change
	standby standby
	routed6 bool // an Apply had an IPv6 subnet; stays set for the connections that it leaves

	conntrack conntrack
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
	r := &Redirector{table: cfg.Table, egress: cfg.Egress, log: log, run: timeout.Runner(command.Run), families: []family{ipv4}}
	r.standby.keeper = cfg.Keeper
	r.tryIPv6(context.Background())
	return r, nil
}

func (r *Redirector) nft(ctx context.Context, stdin string, args ...string) (stdout string, err error) {
	return r.run(ctx, command.Command{Argv: append([]string{"nft"}, args...), Stdin: stdin})
}

// Apply makes the tables hold exactly rules, in one transaction. It keeps the rules to compare
// the next ones with, so the caller must not modify their lists of addresses, or their virtual pools.
func (r *Redirector) Apply(ctx context.Context, rules redirect.Rules) error {
	if err := check(rules); err != nil {
		return err
	}
	rules = rules.Normalise()
	r.mu.Lock()
	defer r.mu.Unlock()
	var d difference
	if r.written != nil {
		d.changes = changes(*r.written, rules, r.families)
		sameNetworks := sameFixedRules(r.written.Subnets, rules.Subnets) && sameTunnelRules(r.written.Tunnels, rules.Tunnels)
		d.fixed = !sameNetworks || slices.ContainsFunc(d.changes, func(c change) bool { return c.otherRanges })
	}
	if !r.update(ctx, rules, d) {
		if err := r.replace(ctx, rules); err != nil {
			return fmt.Errorf("write nft table %s: %w", r.table, err)
		}
	}
	r.updateStandby(d)
	r.written = &rules
	r.routed6 = r.routed6 || slices.ContainsFunc(rules.Subnets, func(s redirect.Subnet) bool { return s.Prefix.Addr().Is6() })
	return nil
}

// update writes the difference to the last rules, and reports whether the tables hold rules then.
func (r *Redirector) update(ctx context.Context, rules redirect.Rules, d difference) bool {
	if r.known == 0 {
		return false
	}
	var err error
	switch {
	case d.fixed:
		err = r.updateFixed(ctx, rules, d.changes)
	case !d.empty():
		// Docker or fail2ban must not slow a withdrawal down. The next Audit sees what they have done.
		err = r.kernel.commit(r.table, d.changes)
	default:
		// The periodic write of the same rules repairs what an Audit has missed.
		return !r.audited && r.generation() == r.known
	}
	switch {
	case err == nil:
		r.known++
	case errors.Is(err, errOutdated) || r.generation() != r.known:
		r.log.Debug("another program has changed nftables rules; writing the whole table", "table", r.table)
	case ctx.Err() == nil:
		r.log.Warn("cannot change nft table; writing all of it", "table", r.table, "err", err)
	}
	return err == nil
}

// updateFixed makes the changes, and replaces the fixed rules.
func (r *Redirector) updateFixed(ctx context.Context, rules redirect.Rules, changes []change) error {
	if r.generation() != r.known {
		return errOutdated
	}
	text := ""
	for _, c := range changes {
		own := redirect.Rules{Subnets: rules.Subnets, Tunnels: rules.Tunnels}.Family(c.family == ipv6)
		text += c.script(r.table, fixedRules(own, c.ranges, r.egress, c.family))
	}
	_, err := r.nft(ctx, text, "-f", "-")
	if err == nil && r.generation() != r.known+1 {
		return errOutdated
	}
	return err
}

// replace writes the whole tables, whatever they hold.
func (r *Redirector) replace(ctx context.Context, rules redirect.Rules) error {
	r.known, r.audited = 0, false
	before, text := r.generation(), ""
	for _, f := range r.families {
		had, err := r.kernel.chains(f, r.table)
		if err != nil {
			r.log.Debug("cannot list chains; unused ones may stay, empty", "table", r.table, "err", err)
		}
		text += plan(rules, r.egress, f).script(r.table, had)
	}
	_, err := r.nft(ctx, text, "-f", "-")
	if errors.Is(err, errExists) || errors.Is(err, errUnsupported) || errors.Is(err, errRedeclared) || errors.Is(err, errBusy) {
		// A chain has another hook or priority than ours, or an unknown map leads to it, by an older
		// version or a manual change. (Which error it is depends on the kernel.) Recreate the
		// table, still in one transaction; but a packet that is under way then may
		// meet neither the old chains nor the new ones.
		r.log.Warn("nft table has chains of another kind; recreating it", "table", r.table, "err", err)
		_, err = r.nft(ctx, r.removal()+text, "-f", "-")
	}
	if err == nil && before != 0 {
		r.known = before + 1
	}
	return err
}

// generation returns the ID of the current nftables ruleset, which each transaction of any
// program increments, or 0 if it cannot be read.
func (r *Redirector) generation() uint32 {
	id, err := r.kernel.generation()
	if err != nil {
		r.log.Debug("cannot tell whether nftables rules have changed", "err", err)
	}
	return id
}

// removal returns the input of nft(8) that deletes the tables of all families.
func (r *Redirector) removal() (text string) {
	for _, f := range r.families {
		text += removal(f, r.table)
	}
	return text
}

// Audit reports whether the tables hold the rules that the last Apply wrote, in
// order. Before the first Apply it returns true. It lists the tables only if another
// program has changed any nftables rules since the last Apply, or Audit that returned true.
func (r *Redirector) Audit(ctx context.Context) (same bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.written == nil {
		return true, nil
	}
	// Read before the listing: what changes after this is seen by the next Audit.
	gen := r.generation()
	if gen != 0 && gen == r.known {
		return true, nil
	}
	for _, f := range r.families {
		listing, err := r.nft(ctx, "", "--json", "--numeric-protocol", "list", "table", string(f), r.table)
		if err == nil {
			same, err = holds([]byte(listing), plan(*r.written, r.egress, f))
		} else if errors.Is(err, errNoTable) {
			same, err = false, nil
		}
		if err != nil {
			return false, fmt.Errorf("list nft table %s: %w", r.table, err)
		}
		if !same {
			r.known = 0
			return false, nil
		}
	}
	r.known, r.audited = gen, true
	return true, nil
}

// Clear deletes the table.
func (r *Redirector) Clear(ctx context.Context) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, err := r.nft(ctx, r.removal(), "-f", "-"); err != nil {
		return fmt.Errorf("delete nft table %s: %w", r.table, err)
	}
	r.written, r.known = nil, 0
	err := r.removeStandby()
	r.kernel.close()
	r.standby.close()
	r.conntrack.close()
	return err
}

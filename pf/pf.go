// SPDX-License-Identifier: BSD-2-Clause

// Package pf redirects published ports, translates outgoing connections and isolates
// container networks with pf(4).
//
// It writes only to anchors below satl/. It never loads the main ruleset or edits a file:
// the operator's pf.conf must have lines that evaluate the anchors, and New fails if one is
// missing.
//
// For each published port or range of ports, and each address family, there is a rule and a table of the
// endpoints. The rule's text does not depend on these. When they change, the entries of the table are replaced in
// one step. Rules need no separate check: pfctl(8) checks a text before it loads it, and
// loads it in one transaction.
//
// The operator comes first. Quick block rules before the anchors apply to published ports, and a port that another
// jail or redirect has on an address stays its own.
//
// pf does not redirect connections of the host to itself; package forward serves those.
package pf

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
	"satld/traffic/redirect"
)

// Timeout is the initial timeout of each call of pfctl(8). After a timeout the next calls
// get more time, up to maxTimeout.
const (
	Timeout    = 3 * time.Second
	maxTimeout = 24 * time.Second
)

// startAttempts lets the timeout grow to maxTimeout before New fails on a busy host.
const startAttempts = 4

// Config of a Redirector.
type Config struct {
	// Suffix distinguishes the anchors of several daemons on a host: with one, they are
	// called satl/rdr_SUFFIX and satl/nat_SUFFIX.
	Suffix string
	// Group is the interface group of our bridges and their ports.
	Group string
	// Uplinks returns the interfaces that lead out of the host, sorted. It is called at
	// each audit.
	Uplinks func(ctx context.Context) ([]string, error)
	// Addrs returns the host's own addresses; nil: HostAddrs.
	Addrs func() ([]netip.Addr, error)
	// StateDir has the roots of our jails. A port that any other jail listens on stays its own.
	StateDir string
	// Networks are those for which Check compares pf.conf with our rules. A Redirector gets them from Apply.
	Networks []redirect.Subnet
	// CheckOnly makes pfctl check the rules without loading them.
	CheckOnly bool
	Logger    *slog.Logger   // nil: slog.Default
	Run       command.Runner // nil: command.Run, and system calls where they can replace a command
	// Kernel returns the way to pf's tables and status, given the runner of commands; nil: bsdsys.Host.
	Kernel func(command.Runner) bsdsys.Kernel
	// KillStates kills states by their IDs and returns how many existed; nil: through
	// /dev/pf.
	KillStates func(ids []uint64) (killed int, err error)
}

var errNoPF = errors.New("pf exists only on FreeBSD: choose another --redirect")

// kernel returns nil if this system has no pf.
func (c Config) kernel(run command.Runner) bsdsys.Filter {
	if c.Kernel != nil {
		return c.Kernel(run)
	}
	return bsdsys.Host
}

// Redirector implements traffic.Redirector with two anchors of pf.
type Redirector struct {
	cfg      Config
	log      *slog.Logger
	anchors  anchors
	run      command.Runner
	kernel   bsdsys.Filter
	reported atomic.Pointer[report]
	news     chan struct{} // see ProblemChanged

	mu       sync.Mutex // held while the anchors are written or checked; guards the fields below
	host     hostConfig // by the last readHost
	written  *contents  // what the anchors hold; nil: unknown
	subnets  []redirect.Subnet
	loaded   string              // the version of the anchors after they were last loaded
	declared map[string][]string // the sorted names of the tables in each anchor's last load
	main     mainCheck

	neighbours *neighbours
	claimsErr  string // logged last
}

// New returns a Redirector. It fails if the main ruleset does not evaluate our anchors,
// and writes nothing before the first Apply.
func New(ctx context.Context, cfg Config) (*Redirector, error) {
	r := &Redirector{cfg: cfg, log: cfg.Logger, run: cfg.Run, news: make(chan struct{}, 1), anchors: anchors{nat: "satl/nat", rdr: "satl/rdr"}}
	r.log, r.declared = cmp.Or(r.log, slog.Default()), make(map[string][]string)
	if r.run == nil {
		r.run = command.Run
	}
	timeout := &command.AdaptiveTimeout{Min: Timeout, Max: maxTimeout}
	r.run = timeout.Runner(r.run)
	if r.kernel = cfg.kernel(r.run); r.kernel == nil {
		return nil, errNoPF
	}
	if r.cfg.Addrs == nil {
		r.cfg.Addrs = HostAddrs
	}
	if cfg.Suffix != "" {
		r.anchors.nat, r.anchors.rdr = r.anchors.nat+"_"+cfg.Suffix, r.anchors.rdr+"_"+cfg.Suffix
	}
	var err error
	for range startAttempts {
		if r.main.mainRuleset, err = r.mainRules(ctx); !errors.Is(err, context.DeadlineExceeded) {
			break
		}
	}
	if cfg.CheckOnly && errors.As(err, new(missingLinesError)) {
		err = nil // reported by Check
	}
	if err != nil {
		return nil, err
	}
	r.neighbours = r.newNeighbours()
	if r.host, err = r.readHost(ctx); err != nil {
		return nil, err
	}
	r.reported.Store(&report{ports: r.host.ports})
	return r, nil
}

func (r *Redirector) pfctl(ctx context.Context, c call) (string, error) {
	return r.run(ctx, command.Command{Argv: append([]string{"pfctl"}, c.args...), Stdin: c.stdin, Urgent: true})
}

// Apply replaces the contents of the anchors with rules. Applying the same rules again is a
// repair: it loads both anchors as a whole, unless they are intact.
func (r *Redirector) Apply(ctx context.Context, rules redirect.Rules) error {
	if !hasIPv6(rules.Subnets) {
		rules = rules.Family(false) // package forward serves all IPv6 clients, and the kernel may lack IPv6
	}
	if err := check(rules); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	now := contents{rules.Normalise(), r.host}
	if r.cfg.CheckOnly {
		return r.check(ctx, now)
	}
	old := r.written
	if old != nil && old.rules.Equal(now.rules) {
		// With many services a load takes seconds, for which a withdrawal would have to wait.
		if intact, err := r.holds(ctx); !intact || err != nil {
			old = nil
		}
	}
	return r.write(ctx, old, now)
}

// write changes the anchors from old (nil: unknown) to now.
func (r *Redirector) write(ctx context.Context, old *contents, now contents) (err error) {
	r.written, r.subnets = nil, now.rules.Subnets // unknown until all calls have succeeded
	loads, tables := r.anchors.changes(old, now)
	for _, c := range loads {
		if err := r.load(ctx, c); err != nil {
			return fmt.Errorf("write pf anchors: %w", err)
		}
		r.declared[c.anchor()] = declaredTables(c.stdin)
	}
	for _, t := range tables {
		if err := r.kernel.SetTable(ctx, r.anchors.rdr, t.name, t.entries); err != nil {
			return fmt.Errorf("write pf anchors: %w", err)
		}
	}
	if len(loads) > 0 {
		if err := r.killLeftovers(ctx, now.rules); err != nil {
			return err
		}
		if r.loaded, err = r.version(ctx); err != nil {
			return err
		}
	}
	r.cutStrangers(ctx, old, now.rules.Tunnels)
	r.written = &now
	return nil
}

// load loads an anchor. It works around two faults of pfctl(8), seen on FreeBSD 14:
//
//   - pfctl lists the interfaces and then reads the groups of each. It fails if an
//     interface disappears in between, for example because a container stops. load then
//     retries at once.
//   - If pfctl fails or is killed while it loads, the transaction on the anchor's Ethernet
//     rules stays open, and each later load of the whole anchor fails (EBUSY of
//     DIOCXBEGIN). load then loads only translation rules, filter rules and tables,
//     still in one transaction.
func (r *Redirector) load(ctx context.Context, c call) (err error) {
	for range loadAttempts {
		if _, err = r.pfctl(ctx, c); errors.Is(err, errNoTransaction) || errors.Is(err, errBusy) {
			parts := slices.Concat(c.args[:2], []string{"-N", "-R", "-T", "load"}, c.args[2:])
			_, err = r.pfctl(ctx, call{args: parts, stdin: c.stdin})
		}
		if !errors.Is(err, errInterfaceGone) {
			break
		}
	}
	return err
}

const loadAttempts = 3

func (r *Redirector) check(ctx context.Context, now contents) error {
	for _, c := range r.anchors.checks(now) {
		if _, err := r.pfctl(ctx, c); err != nil {
			return fmt.Errorf("check pf rules: %w", err)
		}
	}
	return nil
}

// killLeftovers removes the tables of pools that no longer exist.
func (r *Redirector) killLeftovers(ctx context.Context, now redirect.Rules) error {
	listing, err := r.kernel.Tables(ctx, r.anchors.rdr)
	if err != nil {
		return fmt.Errorf("list pf tables: %w", err)
	}
	for _, name := range leftovers(listing, now) {
		if err := r.kernel.DeleteTable(ctx, r.anchors.rdr, name); err != nil {
			return fmt.Errorf("remove pf table %s: %w", name, err)
		}
	}
	return nil
}

// version returns a text that changes with the rules in the anchors, and with the names of their tables:
// a constant table cannot be changed, but it can be deleted. It leaves out the tables of earlier rules,
// which the kernel removes some seconds after a load.
func (r *Redirector) version(ctx context.Context) (version string, err error) {
	for _, anchor := range []string{r.anchors.nat, r.anchors.rdr} {
		rules, rulesErr := r.kernel.RulesVersion(ctx, anchor)
		tables, tablesErr := r.kernel.Tables(ctx, anchor)
		if err := cmp.Or(rulesErr, tablesErr); err != nil {
			return "", fmt.Errorf("list pf anchors: %w", err)
		}
		tables = slices.DeleteFunc(tables, func(name string) bool {
			_, declared := slices.BinarySearch(r.declared[anchor], name)
			return !declared
		})
		version += fmt.Sprintln(rules, slices.Sorted(slices.Values(tables)))
	}
	return version, nil
}

// Clear empties both anchors. If that fails for one, it still empties the other.
func (r *Redirector) Clear(ctx context.Context) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.cfg.CheckOnly {
		return nil
	}
	r.written = nil
	var errs []error
	for _, a := range []string{r.anchors.rdr, r.anchors.nat} {
		_, err := r.pfctl(ctx, call{args: []string{"-a", a, "-F", "all"}})
		if errors.Is(err, errBusy) { // see load
			err = nil
			for _, part := range []string{"nat", "rules", "Tables"} {
				_, partErr := r.pfctl(ctx, call{args: []string{"-a", a, "-F", part}})
				err = errors.Join(err, partErr)
			}
		}
		if err != nil && !r.empty(ctx, a) { // pfctl of FreeBSD 15 fails if the anchor does not exist
			errs = append(errs, fmt.Errorf("clear pf anchor %s: %w", a, err))
		}
	}
	return errors.Join(errs...)
}

// empty reports whether an anchor is known to have no rules and no tables.
func (r *Redirector) empty(ctx context.Context, anchor string) bool {
	rules, rulesErr := r.kernel.RulesVersion(ctx, anchor)
	tables, tablesErr := r.kernel.Tables(ctx, anchor)
	return rulesErr == nil && tablesErr == nil && rules == "" && len(tables) == 0
}

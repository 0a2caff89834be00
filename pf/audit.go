// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"satld/internal/model/nodefault"
	"satld/internal/model/portclaims"
	"satld/internal/util/loop"
	"satld/traffic/redirect"
)

// Audit reports whether the anchors are as the last Apply left them. It also adapts them
// to changes of the host's interfaces and of its other jails and redirects, and renews Problem
// and the labels. ctx does not interrupt writes: killing pfctl(8) while it loads rules
// would break later loads (see load).
func (r *Redirector) Audit(ctx context.Context) (same bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.cfg.CheckOnly || r.written == nil {
		return true, nil
	}
	if err := r.readMain(ctx); err != nil {
		return false, err
	}
	host, err := r.readHost(ctx)
	if err != nil {
		return false, err
	}
	if !slices.Equal(host.uplinks, r.host.uplinks) || host.local != r.host.local {
		r.log.Info("host interfaces changed, updating pf rules", "uplinks", strings.Join(host.uplinks, " "), "filter_local", host.local)
	}
	r.host = host
	blocked, problem, err := r.newBlockSearch().blockedPorts(ctx) // the pools change while the ruleset stays
	if err != nil {
		return false, err
	}
	if err := r.renewReport(ctx, blocked, problem); err != nil {
		return false, err
	}
	if same, err = r.holds(ctx); !same {
		if ctx.Err() == nil { // else the audit was interrupted
			r.written = nil // the next Apply writes everything
		}
		return false, err
	}
	if !r.host.equal(r.written.host) {
		if err := r.write(context.WithoutCancel(ctx), r.written, contents{r.written.rules, r.host}); err != nil {
			return false, err
		}
	}
	return true, nil
}

// Review renews Problem and Blocked without waiting for the next audit.
func (r *Redirector) Review(ctx context.Context) error {
	search, err := r.beginReview(ctx)
	if search == nil {
		return err
	}
	blocked, problem, err := search.blockedPorts(ctx)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.written == nil { // a write has failed meanwhile
		return nil
	}
	return r.renewReport(ctx, blocked, problem)
}

// beginReview reads the main ruleset. It returns nil after an error, or if there is nothing to review.
func (r *Redirector) beginReview(ctx context.Context) (*blockSearch, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.cfg.CheckOnly || r.written == nil {
		return nil, nil
	}
	if err := r.readMain(ctx); err != nil {
		return nil, err
	}
	search := r.newBlockSearch()
	return &search, nil
}

// report is what the last audit found.
type report struct {
	problem string
	blocked []redirect.Key
	labels  map[string]string
	ports   portclaims.Report
}

// Problem returns why pf ignored the anchors or blocked published ports at the last audit, with the remedy, or "". It never waits.
func (r *Redirector) Problem() string { return r.reported.Load().problem }

// Blocked returns the published ports that pf.conf blocked at the last audit. It never waits.
func (r *Redirector) Blocked() []redirect.Key { return r.reported.Load().blocked }

// AddLabels adds the engine labels about conflicts with pf.conf, and about the ports of other jails and redirects. It never waits.
func (r *Redirector) AddLabels(labels map[string]string) { maps.Copy(labels, r.reported.Load().labels) }

// ProblemChanged returns a channel for one receiver, which gets a value after Problem or the labels have changed.
func (r *Redirector) ProblemChanged() <-chan struct{} { return r.news }

// mainCheck is what an audit found in a version of the main ruleset.
type mainCheck struct {
	mainRuleset
	done             bool
	version, problem string
	// harmless has the networks and uplinks for which the ruleset is known to have no conflicts.
	harmless *contents
}

// readMain reads the main ruleset if it has changed.
func (r *Redirector) readMain(ctx context.Context) error {
	version, err := r.kernel.RulesVersion(ctx, "")
	if err != nil {
		return fmt.Errorf("list pf rules: %w", err)
	}
	if r.main.done && r.main.version == version && r.main.problem != blockedProbes {
		return nil
	}
	rules, problem, err := r.findProblem(ctx)
	if err != nil {
		return err
	}
	// During a reload, pfctl cuts its listing short and still succeeds. The next audit then reads the rules again.
	if after, err := r.kernel.RulesVersion(ctx, ""); err != nil {
		return fmt.Errorf("list pf rules: %w", err)
	} else if after == version {
		r.main = mainCheck{mainRuleset: rules, done: true, version: version, problem: problem}
	}
	return nil
}

// renewReport renews Problem and the labels with the result of a blockSearch, and logs their changes.
func (r *Redirector) renewReport(ctx context.Context, blocked []redirect.Key, problem string) (err error) {
	now := report{problem: problem, blocked: blocked, ports: r.host.ports}
	if status, err := r.kernel.FilterStatus(ctx); err != nil {
		return fmt.Errorf("read the status of pf: %w", err)
	} else if !status.Enabled {
		now.problem = "pf is disabled: run " + startPF
	}
	if now.labels, err = r.labels(ctx); err != nil {
		return err
	}
	before := r.reported.Swap(&now)
	switch now.problem {
	case before.problem:
	case "":
		r.log.Info("published ports are redirected again")
	default:
		r.log.Error("published ports are not redirected", "err", now.problem)
	}
	for _, l := range []nodefault.Label{nodefault.PFBreaks, nodefault.PFWeakens} {
		if text := now.labels[string(l)]; text != "" && text != before.labels[string(l)] {
			r.log.Warn("pf.conf defeats rules of satld", "err", text)
		}
	}
	if now.problem != before.problem || !maps.Equal(now.labels, before.labels) {
		loop.Nudge(r.news)
	}
	return nil
}

// currentConflicts spares the usual host a search at each audit.
func (r *Redirector) currentConflicts(ctx context.Context) ([]conflict, error) {
	if h := r.main.harmless; h != nil && slices.Equal(h.rules.Subnets, r.subnets) && slices.Equal(h.host.uplinks, r.host.uplinks) {
		return nil, nil
	}
	conflicts, err := r.conflicts(ctx, r.main.mainRuleset, r.subnets, r.host.uplinks)
	if err == nil && len(conflicts) == 0 {
		r.main.harmless = &contents{redirect.Rules{Subnets: r.subnets}, r.host}
	}
	return conflicts, err
}

func (r *Redirector) labels(ctx context.Context) (map[string]string, error) {
	conflicts, err := r.currentConflicts(ctx)
	if err != nil {
		return nil, err
	}
	labels := make(map[string]string)
	nodefault.PFBreaks.Set(labels, describeConflicts(conflicts, true))
	nodefault.PFWeakens.Set(labels, describeConflicts(conflicts, false))
	claims, err := forCluster(r.host.ports, r.written.rules).Encode()
	if claims != "" {
		labels[portclaims.Label] = claims
	}
	return labels, err
}

// findProblem returns the main ruleset, and what is wrong with it, or "".
func (r *Redirector) findProblem(ctx context.Context) (rules mainRuleset, problem string, _ error) {
	rules, err := r.mainRules(ctx)
	if errors.As(err, new(missingLinesError)) {
		return rules, err.Error(), nil
	}
	i := slices.IndexFunc(r.subnets, func(s redirect.Subnet) bool { return s.Prefix.Addr().Is4() && !s.Internal })
	if err != nil || i < 0 {
		return rules, "", err
	}
	if blocked, err := r.blocksProbes(ctx, rules.listing, r.subnets[i].Prefix); !blocked {
		return rules, "", err
	}
	return rules, blockedProbes, nil
}

// holds reports whether the anchors have the rules and tables that were written.
func (r *Redirector) holds(ctx context.Context) (bool, error) {
	if version, err := r.version(ctx); err != nil || version != r.loaded {
		return false, err
	}
	for _, t := range tablesOf(r.written.rules) {
		entries, err := r.kernel.Table(ctx, r.anchors.rdr, t.name)
		if err = cmp.Or(ctx.Err(), err); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return false, fmt.Errorf("list pf table %s: %w", t.name, err)
		}
		if slices.Sort(entries); err != nil || !slices.Equal(entries, slices.Compact(slices.Sorted(slices.Values(t.entries)))) {
			return false, nil
		}
	}
	return true, nil
}

// Watch implements traffic.Redirector. pf reports no changes, so only Audit finds them.
func (*Redirector) Watch(context.Context, func()) error { return nil }

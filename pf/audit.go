// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"satld/internal/host/firewall"
	"satld/internal/util/loop"
	"satld/traffic/redirect"
)

// Audit reports whether the anchors are as the last Apply left them. It also adapts them
// to changes of the host's interfaces, and logs when the main ruleset stops and starts
// evaluating them. ctx does not interrupt writes: killing pfctl(8) while it loads rules
// would break later loads (see load).
func (r *Redirector) Audit(ctx context.Context) (same bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.cfg.CheckOnly || r.written == nil {
		return true, nil
	}
	if err := r.auditMainRules(ctx); err != nil {
		return false, err
	}
	host, err := r.readHost(ctx)
	if err != nil {
		return false, err
	}
	r.host = host
	if same, err = r.holds(ctx); !same {
		if ctx.Err() == nil { // else the audit was interrupted
			r.written = nil // the next Apply writes everything
		}
		return false, err
	}
	if !r.host.equal(r.written.host) {
		r.log.Info("host interfaces changed, updating pf rules", "uplinks", strings.Join(r.host.uplinks, " "), "filter_local", r.host.local)
		if err := r.write(context.WithoutCancel(ctx), r.written, contents{r.written.rules, r.host}); err != nil {
			return false, err
		}
	}
	return true, nil
}

// Problem returns why pf ignored the anchors or blocked published ports at the last audit, with the remedy, or "". It never waits.
func (r *Redirector) Problem() string {
	if p := r.problem.Load(); p != nil {
		return *p
	}
	return ""
}

// ProblemChanged returns a channel for one receiver, which gets a value after Problem has changed.
func (r *Redirector) ProblemChanged() <-chan struct{} { return r.news }

// mainCheck is what an audit found in a version of the main ruleset.
type mainCheck struct {
	done             bool
	version, problem string
	rules            firewall.PF
}

// auditMainRules renews Problem, and logs its changes.
func (r *Redirector) auditMainRules(ctx context.Context) error {
	version, err := r.kernel.RulesVersion(ctx, "")
	if err != nil {
		return fmt.Errorf("list pf rules: %w", err)
	}
	if !r.main.done || r.main.version != version || r.main.problem == blockedProbes {
		rules, problem, err := r.findProblem(ctx)
		if err != nil {
			return err
		}
		r.main = mainCheck{done: true, version: version, problem: problem, rules: firewall.ParsePF(rules)}
	}
	problem := r.main.problem
	if problem == "" {
		if problem, err = r.blockedPorts(ctx); err != nil { // the pools change while the ruleset stays
			return err
		}
	}
	if status, err := r.kernel.FilterStatus(ctx); err != nil {
		return fmt.Errorf("read the status of pf: %w", err)
	} else if !status.Enabled {
		problem = "pf is disabled: run " + startPF
	}
	switch problem {
	case r.Problem():
		return nil
	case "":
		r.log.Info("published ports are redirected again")
	default:
		r.log.Error("published ports are not redirected", "err", problem)
	}
	r.problem.Store(&problem)
	loop.Nudge(r.news)
	return nil
}

// findProblem returns the filter rules of the main ruleset, and what is wrong with it, or "".
func (r *Redirector) findProblem(ctx context.Context) (rules, problem string, _ error) {
	rules, err := r.mainRules(ctx)
	if errors.As(err, new(missingLinesError)) {
		return rules, err.Error(), nil
	}
	i := slices.IndexFunc(r.subnets, func(s redirect.Subnet) bool { return s.Prefix.Addr().Is4() && !s.Internal })
	if err != nil || i < 0 {
		return rules, "", err
	}
	if blocked, err := r.blocksProbes(ctx, rules, r.subnets[i].Prefix); !blocked {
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

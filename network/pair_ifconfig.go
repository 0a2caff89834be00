// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
	"satld/internal/util/loop"
)

// attach creates the jail's links. It skips what an interrupted attempt has done
// already.
//
// lo0 comes up first: while it is down, a task cannot reach its own address. The kernel
// gives it ::1 but not 127.0.0.1, which most Linux images need, for example in health checks.
// Without "alias", ifconfig would delete the first address, which can be that of DNS.
func (l *ifconfigLinks) attach(ctx context.Context, jail string, wires []wire) (string, error) {
	if err := l.maker.removeUnfinished(ctx, jail); err != nil {
		return "", err
	}
	if _, err := l.inJail(ctx, jail, "ifconfig", "lo0", "inet", "127.0.0.1/8", "alias", "up"); err != nil {
		return "", fmt.Errorf("bring up lo0: %w", err)
	}
	fresh := true // the jail had no link, and so no route
	for _, w := range wires {
		created, err := l.ensurePair(ctx, l.mark.pair(jail, w))
		if err != nil {
			return "", fmt.Errorf("interface %s: %w", w.Interface, err)
		}
		fresh = fresh && created
	}
	for _, w := range wires {
		if err := l.connect(ctx, l.mark.pair(jail, w), fresh); err != nil {
			return "", fmt.Errorf("interface %s: %w", w.Interface, err)
		}
	}
	return "", nil
}

func (l *ifconfigLinks) ensurePair(ctx context.Context, p pair) (created bool, err error) {
	switch exists, ours, err := l.exists(ctx, p.outer); {
	case err != nil || ours:
		return false, err
	case exists:
		return false, fmt.Errorf("interface %s exists and does not belong to this satld: %w", p.outer, errdefs.ErrConflict)
	}
	return true, l.maker.make(ctx, []string{"epair"}, unfinished{For: p.jail, As: p.outer}, func(made string, _ int) []bsdsys.Change {
		return []bsdsys.Change{l.mark.marking(made+"a", "c", p.jail, p.outer), l.mark.marking(made+"b", "c", p.jail, p.inner)}
	})
}

func (l *ifconfigLinks) connect(ctx context.Context, p pair, fresh bool) error {
	var found []bsdsys.Interface
	for _, name := range []string{p.Bridge, p.outer, p.inner} {
		i, _, err := l.look(ctx, name)
		if err != nil {
			return err
		}
		found = append(found, i)
	}
	changes, err := p.hostChanges(found)
	if err != nil {
		return err
	}
	if err := l.change(ctx, changes...); err != nil {
		return err
	}
	return l.configure(ctx, p, fresh)
}

// configure gives the inner end of a pair its addresses and default routes.
func (l *ifconfigLinks) configure(ctx context.Context, p pair, fresh bool) error {
	_, err := l.inJail(ctx, p.jail, "ifconfig", p.inner, "inet", p.Addr.String(), "up")
	if err == nil && p.Default {
		err = l.setRoute(ctx, p.jail, fresh, "default", p.Gateway.String())
	}
	if err == nil && p.Addr6.IsValid() {
		_, err = l.inJail(ctx, p.jail, "ifconfig", inet6Args(p.inner, p.Addr6)...)
	}
	if err == nil && p.Default6 {
		err = l.setRoute(ctx, p.jail, fresh, "-inet6", "default", p.Gateway6.String())
	}
	return err
}

// setRoute adds or replaces a route of a jail. Unless the jail is fresh, it tries to replace first: a kernel with
// multipath routing, which is the default, would add a second gateway to an existing route.
func (l *ifconfigLinks) setRoute(ctx context.Context, jail string, fresh bool, route ...string) (err error) {
	if !fresh {
		_, err = l.inJail(ctx, jail, "route", append([]string{"change"}, route...)...)
	}
	if fresh || command.Refused(err) {
		_, err = l.inJail(ctx, jail, "route", append([]string{"add"}, route...)...)
	}
	return err
}

// unplug returns the inner end to the host before it destroys the pair: see detach.
func (l *ifconfigLinks) unplug(ctx context.Context, jail string, w wire) error {
	p := l.mark.pair(jail, w)
	exists, ours, err := l.exists(ctx, p.outer)
	if err != nil || !exists || !ours {
		return err
	}
	if _, here, err := l.look(ctx, p.inner); err != nil {
		return err
	} else if !here {
		if err := l.change(ctx, bsdsys.Set(p.inner, bsdsys.Setting{Op: bsdsys.FromJail, Name: jail})); err != nil {
			return err
		}
	}
	if err := l.waitReturned(ctx, jail, p.inner, time.Now().Add(shortPatience)); err != nil {
		return err
	}
	return l.destroy(ctx, p.outer)
}

// detach destroys the links of a jail that is gone or dying. It first waits until
// the kernel has returned the inner end of each to the host, because older
// kernels panic if a pair is destroyed while an end is moving.
func (l *ifconfigLinks) detach(ctx context.Context, jail string, _ []wire, patience time.Duration) error {
	if err := l.maker.removeUnfinished(ctx, jail); err != nil {
		return err
	}
	found, err := l.owned(ctx)
	if err != nil {
		return err
	}
	until := time.Now().Add(patience)
	var errs []error
	for _, o := range found {
		rest, outer := strings.CutPrefix(o.Name, "sv")
		if o.Kind != "c" || o.ID != jail || !outer {
			continue
		}
		err := l.waitReturned(ctx, jail, "se"+rest, until)
		if err == nil {
			err = l.destroy(ctx, o.Name) // also destroys the inner end
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// waitReturned waits until the inner end of a link is back on the host.
func (l *ifconfigLinks) waitReturned(ctx context.Context, jail, inner string, until time.Time) error {
	for pause := 20 * time.Millisecond; ; pause = loop.Double(pause, 20*time.Millisecond, 500*time.Millisecond) {
		exists, _, err := l.exists(ctx, inner)
		if err != nil || exists {
			return err
		}
		left := time.Until(until)
		if left <= 0 {
			return fmt.Errorf("jail %s still holds interface %s: the jail is dying or was not removed: %w", jail, inner, errdefs.ErrUnavailable)
		}
		if !loop.Sleep(ctx, min(pause, left)) {
			return fmt.Errorf("wait for jail %s to release %s: %w", jail, inner, ctx.Err())
		}
	}
}

// pair is the epair(4) that links a jail to a bridge. The outer end is a member
// of the bridge, the inner one is in the jail.
type pair struct {
	wire
	jail         string
	outer, inner string
}

func (m mark) pair(jail string, w wire) pair {
	return pair{wire: w, jail: jail, outer: m.veth(jail, w.Interface), inner: m.inner(jail, w.Interface)}
}

// hostChanges set up a pair and move its inner end into
// the jail. The MTU is set first, because that of a bridge's member is fixed, and
// a bridge without members takes that of the first.
func (p pair) hostChanges(all []bsdsys.Interface) ([]bsdsys.Change, error) {
	bridge, ok := find(all, p.Bridge)
	if !ok {
		return nil, fmt.Errorf("bridge %s does not exist", p.Bridge)
	}
	outer, ok := find(all, p.outer)
	if !ok {
		return nil, fmt.Errorf("link %s does not exist", p.outer)
	}
	var out []bsdsys.Change
	mtu := bsdsys.Setting{Op: bsdsys.SetMTU, MTU: bridge.MTU}
	if !bridge.HasMember(p.outer) && outer.MTU != bridge.MTU {
		out = append(out, bsdsys.Set(p.outer, mtu))
	}
	inner, here := find(all, p.inner)
	if here {
		set := []bsdsys.Setting{{Op: bsdsys.SetEther, MAC: p.MAC}}
		if inner.MTU != bridge.MTU {
			set = append(set, mtu)
		}
		out = append(out, bsdsys.Set(p.inner, set...))
	}
	out = append(out, p.joinChanges(bridge, outer)...)
	if here {
		out = append(out, bsdsys.Set(p.inner, bsdsys.Setting{Op: bsdsys.ToJail, Name: p.jail}))
	}
	return out, nil
}

// joinChanges add the outer end to its bridge and bring it up, as far as necessary. A bridge's
// private ports cannot reach each other.
func (p pair) joinChanges(bridge, outer bsdsys.Interface) (out []bsdsys.Change) {
	var set []bsdsys.Setting
	if !bridge.HasMember(p.outer) {
		out, set = offloadChanges(outer), append(set, bsdsys.Setting{Op: bsdsys.AddMember, Name: p.outer})
	}
	if p.Isolated && !bridge.Ports[p.outer].Private {
		set = append(set, bsdsys.Setting{Op: bsdsys.Private, Name: p.outer})
	}
	return append(out, bsdsys.Set(p.Bridge, set...), portChange(p.Bridge, outer, !outer.Up))
}

// portChange adds a port to the group of its bridge and then, with up, brings it up.
func portChange(bridge string, port bsdsys.Interface, up bool) bsdsys.Change {
	var set []bsdsys.Setting
	if group := PortGroup(bridge); !slices.Contains(port.Groups, group) {
		set = append(set, bsdsys.Setting{Op: bsdsys.AddGroup, Name: group})
	}
	if up {
		set = append(set, bsdsys.Setting{Op: bsdsys.Up})
	}
	return bsdsys.Set(port.Name, set...)
}

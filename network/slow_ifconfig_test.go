// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"satld/internal/host/command"
	"satld/test/fakefreebsd/toolkernel"
)

// TestSlowIfconfig checks that routes are listed in the end on a host where
// a tool takes longer than its timeout, after attempts with a timeout that
// was too short.
func TestSlowIfconfig(t *testing.T) {
	b := newBSD()
	synctest.Test(t, func(t *testing.T) {
		l := newIfconfigLinks("01234567", nil, func(ctx context.Context, c command.Command) (string, error) {
			bound, takes := c.Timeout, 25*time.Second
			if bound == 0 {
				bound = command.DefaultTimeout
			}
			time.Sleep(min(bound, takes))
			if takes > bound {
				return "", &command.Error{Command: c, Status: -1, Err: context.DeadlineExceeded}
			}
			return b.run(ctx, c)
		}, toolkernel.New(b.run), nil)
		for attempts := 1; ; attempts++ {
			used, err := l.used(t.Context())
			if err == nil && len(used) > 0 {
				return
			}
			if attempts > 3 {
				t.Fatalf("no routes listed after 4 attempts with a tool that takes 25 s: %v", err)
			}
		}
	})
}

func TestBridgeAppearsWhileRoutesAreListed(t *testing.T) {
	const own mark = "01234567"
	b, subnet := newBSD(), netip.MustParsePrefix("10.88.128.1/20")
	l := newIfconfigLinks(own, nil, func(ctx context.Context, c command.Command) (string, error) {
		b.links = append(b.links, &bsdLink{name: "sb0", descr: own.label("n", "ingress"), up: true, mtu: 1500, inet: []netip.Prefix{subnet}})
		return b.run(ctx, c)
	}, toolkernel.New(b.run), nil)
	used, err := l.used(t.Context())
	if err != nil || slices.ContainsFunc(used, func(u usedPrefix) bool { return u.obstructs(subnet) }) {
		t.Errorf("others use %v, %v", used, err)
	}
}

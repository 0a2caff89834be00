// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"encoding/json"
	"net/netip"
	"testing"

	"satld/internal/model/condition"
	"satld/network"
)

func TestWhoGetsTheVirtualIP(t *testing.T) {
	const client, vip = 51, 100
	for title, c := range map[string]struct {
		tasks []Backend
		asker byte
		want  []byte
	}{
		"a client":                    {[]Backend{task(1, serving)}, client, []byte{vip}},
		"a client, before any task":   {nil, client, []byte{vip}},
		"a client, with not-ready":    {[]Backend{task(1, notReady)}, client, []byte{vip}},
		"the task itself":             {[]Backend{task(1, serving)}, 1, []byte{1}},
		"its starting successor":      {[]Backend{task(1, serving), task(2, inSlot(1))}, 2, []byte{2}},
		"a successor without a probe": {[]Backend{task(1, serving), task(2, inSlot(1), serving)}, 2, []byte{2}},
		"another replica":             {[]Backend{task(1, serving), task(2)}, 2, []byte{1}},
		"a replica, with not-ready":   {[]Backend{task(1, notReady, serving), task(2, notReady), task(3, notReady, unhealthy)}, 2, []byte{1, 2, 3}},
	} {
		t.Run(title, func(t *testing.T) {
			tab := Snapshot{
				Backends: append(c.tasks, task(client, service("proxy"))),
				Services: map[string][]Backend{"web": {task(0)}},
				VIPs:     map[string]netip.Addr{vipKey("s-web", "front"): addr(vip)},
			}.Table()
			expectName(t, tab, c.asker, "web", c.want...)
		})
	}
}

func TestSuccessorResolvesItsSlotToItself(t *testing.T) {
	expectName(t, table(t, task(1, serving), task(2, inSlot(1))), 2, "web.1", 2)
}

func TestNameOfASingleReplica(t *testing.T) {
	const client, last, vip = 50, 7, 100
	var ofLastRelease Backend
	if err := json.Unmarshal([]byte(`{"Software":{"Image":"redis","Redis":true}}`), &ofLastRelease); err != nil {
		t.Fatal(err)
	}
	services := map[string]Backend{
		"this release": task(0, func(b *Backend) { b.ResolvesToReplica = true }),
		"0.6.0":        task(0, func(b *Backend) { b.Software = ofLastRelease.Software }),
	}
	dualStack := func(b *Backend) { b.Endpoints[0].Addr6 = netip.MustParseAddr("fd00::1") }
	for title, c := range map[string]struct {
		tasks  []Backend
		hasRun bool
		want   byte
	}{
		"it serves":            {tasks: []Backend{task(1, serving)}, want: 1},
		"it has IPv6":          {tasks: []Backend{task(1, serving, dualStack)}, want: 1},
		"it starts":            {tasks: []Backend{task(1)}, want: 1},
		"it is unhealthy":      {tasks: []Backend{task(1, unhealthy)}, want: 1},
		"another task is left": {tasks: []Backend{task(1), task(2, serving)}, want: 2},
		"it is away":           {hasRun: true, want: last},
		"it has never run":     {want: vip},
	} {
		for manager, web := range services {
			t.Run(title+"/"+manager, func(t *testing.T) {
				tab := Snapshot{
					Backends: append(c.tasks, task(client, service("other"))),
					Services: map[string][]Backend{"web": {web}},
					VIPs:     map[string]netip.Addr{vipKey("s-web", "front"): addr(vip)},
				}.Table()
				if c.hasRun {
					tab.cfg.Addresses = &fakeAddresses{claims: network.Claims{
						addr(last): {NetworkID: "front", Owner: network.Owner{ServiceID: "s-web", Slot: "1"}, Ended: true},
						addr(vip):  {NetworkID: "front", Owner: network.Owner{ServiceID: "s-web"}, VIP: true},
					}}
					tab.forgetClaims()
				}
				expectName(t, tab, client, "web", c.want)
			})
		}
	}
}

func TestNameOfASingleReplicaWithoutData(t *testing.T) {
	const client, vip = 50, 100
	for title, c := range map[string]struct {
		tasks       []Backend
		held, ended byte // claims
		keeps       bool
		want        byte
	}{
		"it serves":                       {tasks: []Backend{task(1, serving)}, held: 1, want: 1},
		"it has passed, and is unhealthy": {tasks: []Backend{task(1, unhealthy)}, held: 1, want: 1},
		"its first task has no process":   {held: 1, want: vip},
		"its first task starts":           {tasks: []Backend{task(1)}, held: 1, want: vip},
		"it starts, with not-ready":       {tasks: []Backend{task(1, notReady)}, held: 1, want: 1},
		"its successor starts":            {tasks: []Backend{task(1, serving), task(2)}, held: 2, want: 1},
		"it starts after a crash":         {tasks: []Backend{task(2)}, held: 2, ended: 1, want: 1},
		"it waits with a kept address":    {held: 1, keeps: true, want: 1},
		"it starts with a kept address":   {tasks: []Backend{task(1)}, held: 1, keeps: true, want: vip},
	} {
		t.Run(title, func(t *testing.T) {
			tab := Snapshot{
				Backends: append(c.tasks, task(client, service("other"))),
				Services: map[string][]Backend{"web": {task(0, func(b *Backend) { b.BypassesVirtualIP = true })}},
			}.Table()
			owner := network.Owner{ServiceID: "s-web", Slot: "1"}
			claims := network.Claims{
				addr(vip):    {NetworkID: "front", Owner: network.Owner{ServiceID: "s-web"}, VIP: true},
				addr(c.held): {NetworkID: "front", Owner: owner},
			}
			if c.ended != 0 {
				claims[addr(c.ended)] = network.Claim{NetworkID: "front", Owner: owner, Ended: true}
			}
			tab.cfg.Addresses = &fakeAddresses{vip: addr(vip), claims: claims, services: map[string]network.Service{"s-web": {Named: true, KeepsAddresses: c.keeps}}}
			tab.forgetClaims()
			expectName(t, tab, client, "web", c.want)
		})
	}
}

func TestKeptName(t *testing.T) {
	const client = 50
	withdrawn := func(b *Backend) { *b = b.With(condition.Standing{Traffic: condition.Excluded}) }
	canary := func(b *Backend) { b.Canary = true }
	for title, c := range map[string]struct {
		tasks []Backend
		want  []byte
	}{
		"it is paused":              {[]Backend{task(1, withdrawn)}, []byte{1}},
		"it is unhealthy":           {[]Backend{task(1, unhealthy)}, []byte{1}},
		"its successor starts":      {[]Backend{task(1, unhealthy), task(2)}, []byte{1}},
		"its successor serves":      {[]Backend{task(1, unhealthy), task(2, serving)}, []byte{2}},
		"it has yet to pass":        {[]Backend{task(1)}, nil},
		"it has ended":              {[]Backend{task(1, serving, ended)}, nil},
		"it is a canary that fails": {[]Backend{task(1, withdrawn, canary)}, nil},
	} {
		t.Run(title, func(t *testing.T) {
			names := table(t, append(c.tasks, task(client, service("other")))...).Snapshot()
			names.Services = map[string][]Backend{"web": {task(0, func(b *Backend) { b.KeepsName = true })}}
			expectName(t, names.Table(), client, "web", c.want...)

			if len(c.tasks) == 1 {
				names.Services = nil
				expectName(t, names.Table(), client, "web")
			}
		})
	}
}

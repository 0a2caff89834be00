// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"net/netip"
	"testing"

	"satld/internal/model/software"
	"satld/network"
)

func TestWhoGetsTheVirtualIP(t *testing.T) {
	const peer, client, vip = 50, 51, 100
	redis := func(b *Backend) { b.Software = software.Of("redis", nil) }
	for title, c := range map[string]struct {
		tasks []Backend
		asker byte
		want  []byte
	}{
		"a client":                    {[]Backend{task(1, serving)}, client, []byte{vip}},
		"a client, before any task":   {nil, client, []byte{vip}},
		"a client, with not-ready":    {[]Backend{task(1, notReady)}, client, []byte{vip}},
		"a peer":                      {[]Backend{task(1, serving)}, peer, []byte{1}},
		"a peer, before any task":     {nil, peer, nil},
		"a peer, at the gate":         {[]Backend{task(1)}, peer, nil},
		"a peer, with not-ready":      {[]Backend{task(1, notReady)}, peer, []byte{1}},
		"the task itself":             {[]Backend{task(1, serving)}, 1, []byte{1}},
		"its starting successor":      {[]Backend{task(1, serving), task(2, inSlot(1))}, 2, []byte{2}},
		"a successor without a probe": {[]Backend{task(1, serving), task(2, inSlot(1), serving)}, 2, []byte{2}},
		"another replica":             {[]Backend{task(1, serving), task(2)}, 2, []byte{1}},
		"a replica, with not-ready":   {[]Backend{task(1, notReady, serving), task(2, notReady), task(3, notReady, unhealthy)}, 2, []byte{1, 2, 3}},
	} {
		t.Run(title, func(t *testing.T) {
			tab := Snapshot{
				Backends: append(c.tasks, task(peer, service("replica"), redis), task(client, service("proxy"))),
				Services: map[string][]Backend{"web": {task(0, redis)}},
				VIPs:     map[string]netip.Addr{vipKey("s-web", "front"): addr(vip)},
			}.Table()
			expectName(t, tab, c.asker, "web", c.want...)
		})
	}
}

func TestSuccessorResolvesItsSlotToItself(t *testing.T) {
	expectName(t, table(t, task(1, serving), task(2, inSlot(1))), 2, "web.1", 2)
}

func TestSentinelResolvesAPrimaryThatIsAway(t *testing.T) {
	const peer, client, kept = 50, 51, 7
	for image, want := range map[string][]byte{"redis": {kept}, "shop": nil} {
		runs := func(b *Backend) { b.Software = software.Of(image, nil) }
		tab := Snapshot{
			Backends: []Backend{task(peer, service("other"), runs), task(client, service("proxy"))},
			Services: map[string][]Backend{"web": {task(0, runs)}},
		}.Table()
		tab.cfg.Addresses = &fakeAddresses{claims: network.Claims{
			addr(kept): {NetworkID: "front", Owner: network.Owner{ServiceID: "s-web", Slot: "1"}, Ended: true},
			addr(100):  {NetworkID: "front", Owner: network.Owner{ServiceID: "s-web"}, VIP: true},
		}}
		tab.forgetClaims()
		expectName(t, tab, peer, "web", want...)
		expectName(t, tab, client, "web")
	}
}

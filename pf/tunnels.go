// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"satld/traffic/redirect"
)

// tunnelText returns the rules that let only other nodes send to the tunnels. They pass nothing, so
// pf.conf still decides about the nodes.
//
// They end the anchor satl/nat. Its filter rules come before those of satl/rdr, and a node that
// joins does not cause a load of all published ports.
func tunnelText(t redirect.Tunnels, host hostConfig) string {
	if t.Port == 0 {
		return ""
	}
	var b strings.Builder
	// Only our WireGuard interfaces are in the group besides those of containers, and they carry other addresses.
	block := func(on, from, to string) {
		fmt.Fprintf(&b, "block drop in quick %sproto udp from %s to %s port %d\n", on, from, to, t.Port)
	}
	containers, strangers := "on "+host.group+" ", "any"
	if len(t.Senders) > 0 {
		fmt.Fprintf(&b, "table <satl_senders> const { %s }\n", strings.Join(texts(t.Senders), ", "))
		block(containers, "any", "<satl_senders>")
		strangers = "! <satl_senders>"
	}
	for _, local := range t.Local {
		block("", strangers, local.String())
		block(containers, "any", local.String()) // they may forge a node's address
	}
	return b.String()
}

// cutStrangers kills the states of hosts that may no longer send to the tunnels, because no rule applies to
// a packet with a state. old is nil if the earlier rules are unknown. A failure must not hold up published ports.
func (r *Redirector) cutStrangers(ctx context.Context, old *contents, now redirect.Tunnels) {
	if len(now.Local) == 0 || old != nil && old.rules.Tunnels.Equal(now) {
		return
	}
	states, err := r.listStates(ctx)
	if err == nil {
		err = r.kill(ctx, statesOfStrangers(states, now))
	}
	if err != nil {
		r.log.Warn("cannot kill the pf states of hosts that may not send to overlay networks", "err", err)
	}
}

func statesOfStrangers(states []pfState, t redirect.Tunnels) (ids []stateID) {
	for _, s := range states {
		toTunnel := s.in && s.Proto == "udp" && s.Answers.Port() == t.Port && slices.Contains(t.Local, s.Answers.Addr())
		if toTunnel && !slices.Contains(t.Senders, s.client.Addr()) {
			ids = append(ids, s.stateID)
		}
	}
	return ids
}

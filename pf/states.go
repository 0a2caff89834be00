// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"context"
	"errors"
	"fmt"
	"math/bits"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"satld/internal/host/sockets"
	"satld/traffic/redirect"
)

// pfState is a state as `pfctl -ss -vv` prints it. A connection through a published port
// has two. The inbound one shows the endpoint, in parentheses the address that the client
// connected to, and the client. The outbound one shows the client on the left, in
// parentheses if its address was translated:
//
//	all udp 10.89.0.2:5300 (10.89.0.1:5300) <- 10.89.0.4:4445       MULTIPLE:SINGLE
//	   ...
//	   id: a48e0c6b00000001 creatorid: 5242698a
//	all udp 10.89.0.1:59208 (10.89.0.4:4445) -> 10.89.0.2:5300       SINGLE:MULTIPLE
//
// After the inbound state is killed, the next packet goes to a current endpoint of the pool.
// It must be killed by its ID: killing by address misses it. A connection
// that was not redirected shows only the address that the client connected to.
type pfState struct {
	redirect.Connection      // Dialled and HalfOpen only of an inbound state
	in                  bool // inbound
	client              netip.AddrPort
	via                 netip.AddrPort // outbound: the client as the endpoint sees it
	next                uint32         // inbound, established TCP: the sequence number that the client expects
	open                bool           // next is known
	stateID
}

// stateID identifies a state by two hexadecimal numbers. The creator is pf's host ID when the state was
// created, and each load of pf.conf draws a new one.
type stateID struct{ id, creator string }

// ends identifies a connection. Its inbound and outbound states have the same ends.
type ends struct {
	proto           string
	client, answers netip.AddrPort
}

func (f pfState) ends() ends { return ends{f.Proto, f.client, f.Answers} }

// parseStates returns the states that have addresses and ports.
func parseStates(text string) (out []pfState) {
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) == 0 {
			continue
		}
		if line[0] == ' ' || line[0] == '\t' {
			if len(out) > 0 && strings.HasPrefix(f[0], "[") { // the windows of both ends, in the order of their states
				s := &out[len(out)-1]
				next, err := strconv.ParseUint(f[0][1:], 10, 32)
				s.next, s.open = uint32(next), err == nil && s.in && !s.HalfOpen && !s.Closed
			}
			for i := 0; len(out) > 0 && out[len(out)-1].id == "" && i+3 < len(f); i++ {
				if f[i] == "id:" && f[i+2] == "creatorid:" {
					out[len(out)-1].stateID = stateID{f[i+1], f[i+3]}
				}
			}
			continue
		}
		// Also append a state that cannot be parsed: otherwise the state before it would
		// get its ID. It is removed at the end.
		out = append(out, parseState(f))
	}
	return slices.DeleteFunc(out, func(s pfState) bool { return s.id == "" || !s.client.IsValid() })
}

// parseState parses the fields of a state's first line. It returns the zero value if it cannot.
func parseState(f []string) pfState {
	at := slices.IndexFunc(f, func(w string) bool { return w == "<-" || w == "->" })
	if at < 3 || at > 4 || len(f) < at+3 {
		return pfState{}
	}
	left, err := parseHost(f[2])
	changed := left
	if at == 4 && err == nil {
		changed, err = parseHost(strings.Trim(f[3], "()"))
	}
	right, rightErr := parseHost(f[at+1])
	if err != nil || rightErr != nil {
		return pfState{}
	}
	if f[at] == "->" {
		return pfState{Connection: redirect.Connection{Proto: f[1], Answers: right}, client: changed, via: left}
	}
	// The last field has the TCP states of both ends; the client's comes second.
	answered, asked, _ := strings.Cut(f[len(f)-1], ":")
	conn := redirect.Connection{Proto: f[1], Dialled: changed, Answers: left, HalfOpen: f[1] == "tcp" && answered == "CLOSED"}
	conn.Closed = asked == "CLOSING" || asked == "FIN_WAIT_2" || asked == "TIME_WAIT"
	return pfState{Connection: conn, in: true, client: right}
}

// parseHost parses an address and port as pfctl prints them: 192.0.2.1:80 or 2001:db8::1[80].
func parseHost(text string) (netip.AddrPort, error) {
	if addr, port, ok := strings.Cut(text, "["); ok {
		text = "[" + addr + "]:" + strings.TrimSuffix(port, "]")
	}
	return netip.ParseAddrPort(text)
}

// statesToKill returns the IDs of the states that the flows select: first the inbound
// states, then their outbound counterparts, and outbound states whose inbound counterpart
// an earlier attempt has killed (orphans).
//
// Only redirected connections enter our networks from outside. An outbound UDP state that
// does so without an inbound state is therefore an orphan. With other protocols this is
// certain only if the source was translated to our address, which only our rule does.
//
// Both states of a UDP flow that an endpoint began from its own port are killed when it joins a
// pool. Otherwise its replies to that peer would leave from the flow's translated port.
func statesToKill(states []pfState, flows []redirect.Flow, h redirect.HostView) (ids []stateID) {
	set := redirect.NewFlowSet(flows)
	joined := make(map[netip.AddrPort][]string) // protocols
	for _, f := range flows {
		for _, e := range f.Joined {
			joined[e] = append(joined[e], f.Proto)
		}
	}
	cut, live := make(map[ends]bool), make(map[ends]bool)
	for _, s := range states {
		switch {
		case s.in && set.Selects(s.Connection, h):
			ids = append(ids, s.stateID)
			cut[s.ends()] = true
		case s.in:
			live[s.ends()] = true
		}
	}
	isGateway := func(a netip.Addr) bool {
		return slices.ContainsFunc(h.Subnets, func(n redirect.Subnet) bool { return n.Gateway() == a })
	}
	for _, s := range states {
		certain := s.Proto == "udp" || s.via != s.client && isGateway(s.via.Addr())
		orphan := certain && h.InSubnets(s.Answers.Addr()) && !h.Local(s.client.Addr()) && !live[s.ends()]
		reversed := slices.Contains(joined[s.client], s.Proto)
		if !cut[s.ends()] && reversed || !s.in && (cut[s.ends()] || orphan) {
			ids = append(ids, s.stateID)
		}
	}
	return ids
}

// resets returns the segments that end the open connections to tasks on lost machines. Clients that only wait for an
// answer would not notice otherwise. While its state exists, pf translates such a segment, and no rule blocks it.
//
// FreeBSD 14.2's pfctl prints sequence numbers with their bytes swapped, so there is a list for each reading. pf drops
// the segments of the wrong one.
func resets(states []pfState, flows []redirect.Flow, h redirect.HostView) (printed, swapped []sockets.Segment) {
	lost := redirect.NewFlowSet(slices.DeleteFunc(slices.Clone(flows), func(f redirect.Flow) bool { return !f.Lost.IsValid() }))
	for _, s := range states {
		if s.open && lost.Selects(s.Connection, h) {
			printed = append(printed, sockets.Reset(s.Answers, s.client, s.next))
			swapped = append(swapped, sockets.Reset(s.Answers, s.client, bits.ReverseBytes32(s.next)))
		}
	}
	return printed, swapped
}

// Limits of killByPfctl in one Cut. pfctl(8) kills one state per call. The next Cut
// continues with the remaining states.
const (
	killTimeout = 2 * time.Second
	maxKills    = 4 // concurrent calls
)

// Cut kills the states that the flows select. Normally it starts no process.
func (r *Redirector) Cut(ctx context.Context, flows []redirect.Flow) error {
	if len(flows) == 0 || r.cfg.CheckOnly {
		return nil
	}
	r.mu.Lock()
	subnets := r.subnets
	r.mu.Unlock()
	addrs, err := r.cfg.Addrs()
	if err != nil {
		return fmt.Errorf("cut connections: list addresses of the host: %w", err)
	}
	h := redirect.HostView{Subnets: subnets, Local: func(a netip.Addr) bool { return slices.Contains(addrs, a) }}
	return sockets.SpareHandshakes(ctx, func(spare bool) (bool, error) {
		states, err := r.listStates(ctx)
		if err != nil {
			return false, fmt.Errorf("list pf states: %w", err)
		}
		spared := spare && spareHalfOpen(states, flows, h)
		return spared, r.cutStates(ctx, states, flows, h)
	})
}

// spareHalfOpen makes half-open states look established, and reports whether that saves any of them.
func spareHalfOpen(states []pfState, flows []redirect.Flow, h redirect.HostView) (spared bool) {
	set := redirect.NewFlowSet(flows)
	for i := range states {
		s := &states[i]
		selected := func() bool { return set.Selects(s.Connection, h) }
		if sockets.SparesHandshake(&s.HalfOpen, selected) {
			spared = true
		}
	}
	return spared
}

// cutStates kills those of the states that the flows select.
func (r *Redirector) cutStates(ctx context.Context, states []pfState, flows []redirect.Flow, h redirect.HostView) error {
	printed, swapped := resets(states, flows, h)
	printedErr, swappedErr := sockets.Send(printed), sockets.Send(swapped)
	if printedErr != nil && swappedErr != nil {
		r.log.Warn("cannot tell all clients that their connections are cut", "err", errors.Join(printedErr, swappedErr))
	}
	return r.kill(ctx, statesToKill(states, flows, h))
}

// kill kills states, if possible without pfctl(8).
func (r *Redirector) kill(ctx context.Context, ids []stateID) error {
	if len(ids) == 0 {
		return nil
	}
	killed, err := r.killByKernel(ids)
	if killed > 0 && err == nil {
		return nil // the others have expired
	}
	if !errors.Is(err, errors.ErrUnsupported) {
		r.log.Warn("cannot kill pf states through /dev/pf, using pfctl", "states", len(ids), "killed", killed, "err", err)
	}
	return r.killByPfctl(ctx, ids)
}

// killByKernel kills states without pfctl(8).
func (r *Redirector) killByKernel(states []stateID) (killed int, err error) {
	ids, creators := make([]uint64, len(states)), make([]uint32, len(states))
	for i, s := range states {
		if _, err := fmt.Sscanf(s.id+" "+s.creator, "%x %x", &ids[i], &creators[i]); err != nil {
			return 0, fmt.Errorf("parse ID of pf state: %w", err)
		}
	}
	if r.cfg.KillStates != nil {
		return r.cfg.KillStates(ids)
	}
	return killStates(ids, creators)
}

// killByPfctl kills states with a call of pfctl(8) for each.
func (r *Redirector) killByPfctl(ctx context.Context, ids []stateID) error {
	until := time.Now().Add(killTimeout)
	var work errgroup.Group
	work.SetLimit(maxKills)
	for i, s := range ids {
		if ctx.Err() != nil {
			return errors.Join(work.Wait(), ctx.Err())
		}
		if time.Now().After(until) {
			if err := work.Wait(); err != nil {
				return err
			}
			return fmt.Errorf("kill pf states: %d of %d left after %s: %w", len(ids)-i, len(ids), killTimeout, context.DeadlineExceeded)
		}
		work.Go(func() error {
			if _, err := r.pfctl(ctx, call{args: []string{"-k", "id", "-k", s.id + "/" + s.creator}}); err != nil {
				return fmt.Errorf("kill pf state %s: %w", s.id, err)
			}
			return nil
		})
	}
	return work.Wait()
}

// HostAddrs returns the host's addresses except those of the loopback and link-local ones of IPv6.
func HostAddrs() (out []netip.Addr, err error) {
	all, err := net.InterfaceAddrs()
	if err != nil {
		return nil, err
	}
	for _, a := range all {
		n, ok := a.(*net.IPNet)
		if !ok || n.IP.IsLoopback() || n.IP.To4() == nil && n.IP.IsLinkLocalUnicast() {
			continue
		}
		if ip, ok := netip.AddrFromSlice(n.IP); ok {
			out = append(out, ip.Unmap())
		}
	}
	return out, nil
}

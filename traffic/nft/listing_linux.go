// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"errors"
	"fmt"
	"slices"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Requests to nftables.
const (
	getGeneration = unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_GETGEN
	getChains     = unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_GETCHAIN
	getRules      = unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_GETRULE
	getElements   = unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_GETSETELEM
)

const (
	policyAccept = 1 // NF_ACCEPT (linux/netfilter.h)
	commentData  = 0 // NFTNL_UDATA_RULE_COMMENT (libnftnl/udata.h)
)

var hooks = map[uint32]string{
	unix.NF_INET_PRE_ROUTING: "prerouting", unix.NF_INET_LOCAL_IN: "input", unix.NF_INET_FORWARD: "forward",
	unix.NF_INET_LOCAL_OUT: "output", unix.NF_INET_POST_ROUTING: "postrouting",
}

// dump asks nftables for a list. It returns errInterrupted if a transaction comes in between.
func (s *socket) dump(kind int, f family, which attributes) ([]message, error) {
	answers, err := s.ask(kind, unix.NLM_F_DUMP, message{familyNumbers[f], which})
	if errors.Is(err, nl.ErrDumpInterrupted) {
		return nil, errInterrupted
	}
	return answers, err
}

// generation returns the ID of the current nftables ruleset. It changes with each
// transaction of any program, and is never 0.
func (r *Redirector) generation() (uint32, error) {
	s, err := r.open(maxTimeout)
	if err != nil {
		return 0, err
	}
	defer s.Close()
	answers, err := s.ask(getGeneration, 0, message{})
	if err != nil {
		return 0, fmt.Errorf("read nftables generation: %w", err)
	}
	for _, m := range answers {
		if id := m.get(unix.NFTA_GEN_ID).number(); id != 0 {
			return id, nil
		}
	}
	return 0, errors.New("read nftables generation: no ID in the kernel's answer")
}

// chains returns the chains of a table.
func (r *Redirector) chains(f family, table string) ([]listedChain, error) {
	s, err := r.open(maxTimeout)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	return s.chains(f, table)
}

func (s *socket) chains(f family, table string) (chains []listedChain, err error) {
	answers, err := s.dump(getChains, f, nil)
	if err != nil {
		return nil, fmt.Errorf("read chains: %w", err)
	}
	for _, m := range answers {
		if m.get(unix.NFTA_CHAIN_TABLE).text() == table {
			chains = append(chains, parseChain(m))
		}
	}
	return chains, nil
}

// list returns the contents of our table of a family. They are empty if it does not exist.
func (r *Redirector) list(f family) (l listing, err error) {
	s, err := r.open(maxTimeout)
	if err != nil {
		return l, err
	}
	defer s.Close()
	if l.chains, err = s.chains(f, r.table); err != nil {
		return l, err
	}
	rules, err := s.dump(getRules, f, textAttribute(unix.NFTA_RULE_TABLE, r.table))
	if err != nil {
		return l, fmt.Errorf("read rules: %w", err)
	}
	for _, m := range rules {
		if m.get(unix.NFTA_RULE_TABLE).text() == r.table {
			l.rules = append(l.rules, parseRule(m))
		}
	}
	for _, name := range mapNames {
		which := slices.Concat(textAttribute(unix.NFTA_SET_ELEM_LIST_TABLE, r.table), textAttribute(unix.NFTA_SET_ELEM_LIST_SET, name))
		parts, err := s.dump(getElements, f, which)
		if err != nil && !errors.Is(err, unix.ENOENT) {
			return l, fmt.Errorf("read map %s: %w", name, err)
		}
		for _, m := range parts {
			for range m.get(unix.NFTA_SET_ELEM_LIST_ELEMENTS).all() {
				l.elements++
			}
		}
	}
	return l, nil
}

func parseChain(m message) listedChain {
	c := listedChain{baseChain: baseChain{name: m.get(unix.NFTA_CHAIN_NAME).text()}}
	if hook := m.get(unix.NFTA_CHAIN_HOOK); hook != nil {
		c.kind = m.get(unix.NFTA_CHAIN_TYPE).text()
		c.hook = hooks[hook.get(unix.NFTA_HOOK_HOOKNUM).number()]
		c.priority = int(int32(hook.get(unix.NFTA_HOOK_PRIORITY).number())) //nolint:gosec // it is signed
		c.drops = m.get(unix.NFTA_CHAIN_POLICY).number() != policyAccept
	}
	return c
}

func parseRule(m message) listedRule {
	r := listedRule{chain: m.get(unix.NFTA_RULE_CHAIN).text()}
	// Each item of the user data has one byte for its type and one for its length.
	for data := m.get(unix.NFTA_RULE_USERDATA); len(data) >= 2; {
		end := min(2+int(data[1]), len(data))
		if data[0] == commentData {
			r.comment = data[2:end].text()
		}
		data = data[end:]
	}
	return r
}

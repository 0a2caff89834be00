// SPDX-License-Identifier: BSD-2-Clause

package datapath

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// play returns the verdict after each round. A letter says which probes get an answer: a for all, s for the small
// ones, t for only TCP, and n for none. With N the node is not known to be there either.
func play(rounds string) (verdicts string) {
	var s State
	for _, r := range rounds {
		answered := slices.DeleteFunc(s.Probes([]Target{{}}), func(p Probe) bool {
			return r == 'n' || r == 'N' || r == 's' && p.Form == LargeEcho || r == 't' && p.Form != SYN
		})
		s = s.After(answered, r != 'N')
		verdicts += string(".LA"[s.Loss])
	}
	return verdicts
}

func TestVerdicts(t *testing.T) {
	for name, c := range map[string][2]string{
		"broken and repaired":    {"annnnnnnaaa", ".......AAA."},
		"large packets":          {"sssssssaaa", "......LLL."},
		"a short outage":         {"nnnnnnannnnnna", ".............."},
		"a firewall drops ICMP":  {"tttttttttttttt", ".............."},
		"the node is away":       {"NNNNNNNNNNnnnn", ".............."},
		"it leaves afterwards":   {"nnnnnnnNNNNNNN", "......AAAAAAAA"},
		"one lucky packet":       {"nnnnnnnaanaann", "......AAAAAAAA"},
		"the milder loss counts": {"nnnsnnnnnnnnn", "......LLLLLLA"},
		"only partly repaired":   {"nnnnnnnasaaaa", "......AAALLL."},
	} {
		if got := play(c[0]); got != c[1] {
			t.Errorf("%s: after %s got %s, want %s", name, c[0], got, c[1])
		}
	}
}

func TestSomeLossIsNoFault(t *testing.T) {
	random, s, sent := rand.New(rand.NewPCG(1, 2)), State{}, 0
	const rounds = 100_000 // five days
	for i := range rounds {
		probes := s.Probes(make([]Target, 2))
		sent += len(probes)
		if s = s.After(slices.DeleteFunc(probes, func(Probe) bool { return random.IntN(10) == 0 }), true); s.Loss != None {
			t.Fatalf("round %d: %+v", i, s)
		}
	}
	if sent > 2*rounds {
		t.Errorf("%d probes in %d rounds", sent, rounds)
	}
}

func TestSummarize(t *testing.T) {
	plain, small := Kind{Port: 4789, MTU: 1450}, Kind{Port: 4789, MTU: 1350}
	reports := make(map[string][]Problem)
	for node, faults := range map[string]map[Fault][]string{
		"a": {{plain, All}: {"c"}, {small, All}: {"c"}, {plain, Large}: {"b"}},
		"b": {{plain, All}: {"c"}, {Kind{Encrypted: true, Port: 4790}, All}: {"a"}},
		"c": {{plain, All}: {"b"}},
	} {
		label, err := Encode(Problems(faults))
		if err == nil {
			reports[node], err = Decode(label)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	want := []string{
		"overlay networks carry no packets between node c and a, b, although satld answers: allow UDP port 4789 between them, in both directions" +
			". Behind NAT, satld drops these packets unless they come from the same address as their node's TCP connections",
		"overlay networks lose large packets (1450 bytes) between node a and b, but not small ones: give the nodes' interfaces the MTU of the path between them",
		"encrypted networks carry no packets between node a and b, although satld answers: allow UDP ports 4790 to 4792 between them, in both directions",
	}
	if got := Summarize(reports, func(id string) string { return id }); !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}

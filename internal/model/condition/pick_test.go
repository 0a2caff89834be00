// SPDX-License-Identifier: BSD-2-Clause

package condition

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"satld/internal/model/datapath"
)

type pools []Pool

func (p pools) Pools() []Pool { return p }

var https = Pool{Proto: "tcp", Port: netip.AddrPortFrom(netip.Addr{}, 443)}

// quirks are the words in which the tests describe a task. Without any, it serves.
var quirks = map[string]func(*Candidate){
	"ended":       func(c *Candidate) { c.Traffic, c.Stop = NoProcess, Ended },
	"draining":    func(c *Candidate) { c.Traffic, c.Stop = Excluded, Draining },
	"announced":   func(c *Candidate) { c.Stop = Draining },
	"unready":     func(c *Candidate) { c.Traffic = Excluded },
	"starting":    func(c *Candidate) { c.Traffic = Starting },
	"standby":     func(c *Candidate) { c.Traffic = Standby },
	"unhealthy":   func(c *Candidate) { c.Traffic = Fallback },
	"open":        func(c *Candidate) { c.FailOpen = true },
	"failing":     func(c *Candidate) { c.Checks = ChecksFail },
	"penalty":     func(c *Candidate) { c.Checks = InPenalty },
	"busy":        func(c *Candidate) { c.Load = Busy },
	"shedding":    func(c *Candidate) { c.Load = Shedding },
	"stalled":     func(c *Candidate) { c.Load = Stalled },
	"app":         func(c *Candidate) { c.AppUnhealthy = true },
	"silent":      func(c *Candidate) { c.Reach.Daemon = DaemonSilent },
	"down":        func(c *Candidate) { c.Reach.Daemon = DaemonDown },
	"returned":    func(c *Candidate) { c.Reach.Machine = MachineUnconfirmed },
	"lost":        func(c *Candidate) { c.Reach.Machine = MachineLost },
	"small-mtu":   func(c *Candidate) { c.Reach.Path = datapath.Large },
	"no-path":     func(c *Candidate) { c.Reach.Path = datapath.All },
	"no-address":  func(c *Candidate) { c.Reach.NoAddress = true },
	"successor":   func(c *Candidate) { c.Replaces = "old" },
	"old":         func(c *Candidate) { c.ID = "old" },
	"deaf":        func(c *Candidate) { c.Closed.Extent = AllPools },
	"no-server":   func(c *Candidate) { c.Closed.Extent = NoServer },
	"closed":      func(c *Candidate) { c.Closed.Extent = AllPorts },
	"two-ports":   func(c *Candidate) { c.Member = pools{{NetworkID: "all"}, {Proto: "tcp"}, https} },
	"no-https":    func(c *Candidate) { c.Closed.Listed[0].Number = https.Port.Port() },
	"own-network": func(c *Candidate) { c.Member = pools{{NetworkID: "all"}, {Proto: "tcp"}, {NetworkID: "other"}} },
	"apart":       func(c *Candidate) { c.Member = pools{{NetworkID: "other"}} },
	"own-port":    func(c *Candidate) { c.Member = pools{{NetworkID: "all"}, {Proto: "tcp"}, {Proto: "udp"}} },
}

func candidates(descriptions []string) []Candidate {
	tasks := make([]Candidate, len(descriptions))
	for i, words := range descriptions {
		tasks[i] = Candidate{ID: fmt.Sprint(i), Member: pools{{NetworkID: "all"}, {Proto: "tcp"}}}
		for word := range strings.FieldsSeq(words) {
			quirks[word](&tasks[i])
		}
	}
	return tasks
}

func TestPick(t *testing.T) {
	const in = Picked
	for _, c := range []struct {
		name, tasks string
		want        []Reason
	}{
		{"own condition", "ended, draining, unready, starting, standby, unhealthy, no-address", []Reason{
			ReasonNotRunning, ReasonStopping, ReasonWithdrawn, ReasonStarting, ReasonStandby, ReasonUnhealthy, ReasonNoAddress,
		}},
		{"a stop is only announced", "announced, ", []Reason{in, in}},

		{"fails open", "unhealthy open, unhealthy open, unready open, starting open", []Reason{in, in, ReasonWithdrawn, ReasonStarting}},
		{"need not fail open", "unhealthy open own-network, ", []Reason{ReasonUnhealthy, in}},
		{"fails open beside a task without an address", "unhealthy open, no-address", []Reason{in, ReasonNoAddress}},
		{"a healthy task without a daemon beats failing open", "unhealthy open, silent", []Reason{ReasonUnhealthy, in}},
		{"failing open beats a lost machine", "unhealthy open, lost", []Reason{in, ReasonNodeSilent}},
		{"fails open within reach", "unhealthy open, unhealthy open lost", []Reason{in, ReasonNodeSilent}},
		{"fails open to a lost machine", "unready, unhealthy open lost", []Reason{ReasonWithdrawn, in}},

		{"out of reach", "silent, down, returned, lost, small-mtu, no-path, ", []Reason{
			ReasonNodeSilent, ReasonNodeDown, ReasonNodeSilent, ReasonNodeSilent, ReasonNoPath, ReasonNoPath, in,
		}},
		{"last resorts", "silent, down, unhealthy", []Reason{in, in, ReasonUnhealthy}},
		{"a machine that was never away", "silent, returned", []Reason{in, ReasonNodeSilent}},
		{"a machine that is back", "returned silent, lost", []Reason{in, ReasonNodeSilent}},
		{"small packets pass", "small-mtu, no-path", []Reason{in, ReasonNoPath}},
		{"all are lost", "lost, lost", []Reason{in, in}},
		{"a lost task spoils no shared pool", "lost own-network, no-path own-port, ", []Reason{ReasonNodeSilent, ReasonNoPath, in}},
		{"it stays if it shares none", "lost apart, lost apart, ", []Reason{in, in, in}},
		{"a doubt empties no pool", "returned own-network, small-mtu own-network, ", []Reason{in, in, in}},
		{"nor does silence", "silent own-network, down own-port, ", []Reason{in, in, in}},
		{"a pool is not left to a task that is out", "lost silent apart, lost own-network, ", []Reason{in, ReasonNodeSilent, in}},

		{"unhealthy application", "app, ", []Reason{ReasonAppUnhealthy, in}},
		{"unhealthy on all nodes", "app, app, unhealthy open, unready", []Reason{in, in, ReasonUnhealthy, ReasonWithdrawn}},
		{"the other node has no daemon", "app, silent", []Reason{in, ReasonNodeSilent}},
		{"the other task fails", "app, failing", []Reason{in, ReasonEjected}},
		{"the other task is about to stop", "app, announced", []Reason{in, in}},
		{"it has a port of its own", "app own-port, ", []Reason{in, in}},
		{"or a network of its node", "app own-network, ", []Reason{ReasonAppUnhealthy, in}},
		{"the other node is lost", "app, lost", []Reason{in, ReasonNodeSilent}},

		{"a slow task among calm ones", "failing busy, , ", []Reason{ReasonEjected, in, in}},
		{"no panic beside a calm task", "unhealthy shedding, unhealthy busy, ", []Reason{ReasonUnhealthy, ReasonUnhealthy, in}},
		{"all answer 503", "unhealthy shedding, unhealthy shedding", []Reason{in, in}},
		{"none is calm", "failing busy, failing busy, busy", []Reason{in, in, in}},
		{"only one answers 503", "failing shedding, failing busy, failing busy", []Reason{ReasonEjected, in, in}},
		{"one answers 503, and one is in doubt", "failing shedding, failing stalled", []Reason{ReasonEjected, in}},
		{"both answer 503", "failing shedding, failing shedding", []Reason{in, in}},
		{"one has recovered during a spike", "unhealthy shedding, unhealthy busy, unhealthy stalled", []Reason{ReasonUnhealthy, in, in}},
		{"the same with fail-open", "unhealthy open, unhealthy open busy", []Reason{ReasonUnhealthy, in}},
		{"unless its node is silent", "unhealthy open, unhealthy open busy silent", []Reason{in, ReasonNodeSilent}},
		{"a timeout is no sign of recovery", "unhealthy shedding, unhealthy stalled", []Reason{in, in}},
		{"the calm one is lost", "unhealthy shedding, lost", []Reason{in, ReasonNodeSilent}},
		{"overload ends a penalty", "penalty, busy, busy", []Reason{in, in, in}},
		{"but excuses no verdict beside it", "penalty unhealthy, busy, busy", []Reason{ReasonUnhealthy, in, in}},
		{"the only task is overloaded", "unhealthy busy", []Reason{in}},
		{"a deadlock among busy tasks", "failing stalled, failing busy, failing busy", []Reason{ReasonEjected, in, in}},
		{"broken tasks do not help", "unhealthy, unhealthy stalled, unready busy, failing busy", []Reason{ReasonUnhealthy, ReasonUnhealthy, ReasonWithdrawn, in}},
		{"a stalled task is a last resort", "unhealthy stalled, unhealthy", []Reason{in, ReasonUnhealthy}},

		{"the only one fails", "failing", []Reason{in}},
		{"one of two", "failing, ", []Reason{ReasonEjected, in}},
		{"all fail", "failing, failing", []Reason{in, in}},
		{"at most half", "failing, failing, ", []Reason{ReasonEjected, in, in}},
		{"a broken task goes before one in its penalty time", "penalty, failing, ", []Reason{in, ReasonEjected, in}},
		{"also if they are the only two", "penalty, failing", []Reason{in, ReasonEjected}},
		{"and after the verdict on the broken one", "penalty, unhealthy, ", []Reason{in, ReasonUnhealthy, in}},
		{"and while its successor starts", "penalty, ended, starting, ", []Reason{in, ReasonNotRunning, ReasonStarting, in}},
		{"a broken task is no help then", "failing, unhealthy, ", []Reason{ReasonEjected, ReasonUnhealthy, in}},
		{"half of the tasks are enough", "penalty, unhealthy, , ", []Reason{ReasonEjected, ReasonUnhealthy, in, in}},
		{"the penalty holds", "penalty, ", []Reason{ReasonEjected, in}},
		{"all are in their penalty time", "penalty, penalty", []Reason{in, in}},
		{"no ejection in favour of a lost machine", "failing, lost", []Reason{in, ReasonNodeSilent}},
		{"nor of a task that has left its pools to this one", "failing, returned own-network", []Reason{in, in}},
		{"the last report of a silent node ejects nothing", "failing silent, silent", []Reason{in, in}},
	} {
		var got []Reason
		for _, choice := range Pick(candidates(strings.Split(c.tasks, ","))) {
			got = append(got, choice.Reason)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestTaskStaysOnlyWhereItIsNeeded(t *testing.T) {
	for words, want := range map[string][]Pool{
		"silent own-network":  {{NetworkID: "other"}},
		"small-mtu own-port":  {{Proto: "udp"}},
		"own-port":            {{NetworkID: "all"}, {Proto: "tcp"}, {Proto: "udp"}},
		"app":                 {{NetworkID: "all"}},
		"no-path own-network": nil,

		"penalty own-network":       {{NetworkID: "other"}},
		"failing busy apart":        {{NetworkID: "other"}},
		"unhealthy busy own-port":   {{Proto: "udp"}},
		"unhealthy busy lost apart": nil,
		"failing own-port":          nil,
	} {
		tasks := candidates([]string{words, ""})
		choice := Pick(tasks)[0]
		got := slices.DeleteFunc(tasks[0].Member.Pools(), func(p Pool) bool { return !choice.In(p) })
		if !slices.Equal(got, want) {
			t.Errorf("%s: in %v, want %v", words, got, want)
		}
	}
}

func TestBesideCalm(t *testing.T) {
	for tasks, want := range map[string]bool{
		"failing busy, ": true, "unhealthy stalled, busy, ": true,
		"busy": false, "busy, busy": false, "busy, failing": false, "busy, penalty": false, "busy, lost": false, "busy, starting": false,
	} {
		if got := Pick(candidates(strings.Split(tasks, ",")))[0].BesideCalm; got != want {
			t.Errorf("%s: %t", tasks, got)
		}
	}
}

// What becomes of the clients of the first task.
func TestPickMovesClients(t *testing.T) {
	for _, c := range []struct {
		tasks          string
		address        Stage
		replaced, lost bool
	}{
		{"unhealthy, ", Live, true, false},
		{"unhealthy, silent", Live, false, false},
		{"unhealthy, lost", Live, false, false},
		{"unhealthy open, unhealthy open", Live, false, false},
		{"app, ", Live, false, false},
		{"silent, ", HandedOver, true, false},
		{"silent unready, unready", Live, false, false},
		{"small-mtu, ", HandedOver, true, false},
		{"lost, ", HandedOver, true, true},
		{"no-path, silent", HandedOver, false, true},
		{"lost standby, ", HandedOver, true, true},
		{"lost ended, ", Ended, true, false},
		{"lost, unhealthy", Live, false, false},
		{"down, ", Ended, true, false},
		{"down lost, ", Ended, true, true},
		{"down lost", Live, false, false},
	} {
		got := Pick(candidates(strings.Split(c.tasks, ",")))[0]
		if got.Address != c.address || got.Replaced != c.replaced || got.Lost() != c.lost {
			t.Errorf("%s: address %d, replaced %t, lost %t", c.tasks, got.Address, got.Replaced, got.Lost())
		}
	}
}

func TestPickProperties(t *testing.T) {
	var words []string
	for word := range quirks {
		if word != "old" { // IDs are unique, and such a task is left out although nothing is wrong with it
			words = append(words, word)
		}
	}
	slices.Sort(words)
	description := rapid.Map(rapid.SliceOfN(rapid.SampledFrom(words), 0, 3), func(w []string) string { return strings.Join(w, " ") })
	rapid.Check(t, func(t *rapid.T) {
		tasks := candidates(rapid.SliceOfN(description, 1, 6).Draw(t, "tasks"))
		choices := Pick(tasks)
		possible := slices.ContainsFunc(tasks, func(c Candidate) bool { return c.ownReason() == Picked })
		if slices.ContainsFunc(choices, Choice.Picked) != possible {
			t.Fatalf("a task could serve: %t, but got %+v", possible, choices)
		}
		for i, c := range choices {
			if c.Picked() && tasks[i].ownReason() != Picked {
				t.Fatalf("task %d is picked although it is %s", i, tasks[i].ownReason())
			}
			if tasks[i].Standing == (Standing{}) && !c.Picked() {
				t.Fatalf("nothing is wrong with task %d, but it is left out: %s", i, c.Reason)
			}
		}
		shuffled := rapid.Permutation(tasks).Draw(t, "order")
		for i, c := range Pick(shuffled) {
			if first := choices[slices.IndexFunc(tasks, func(o Candidate) bool { return o.ID == shuffled[i].ID })]; !c.Equal(first) {
				t.Fatalf("the order matters: %+v and %+v", first, c)
			}
		}
	})
}

func TestDocsListTheReasons(t *testing.T) {
	for _, name := range []string{"../../../docs/internals/tasks.md", "../../../docs/reference/health/traffic.md"} {
		page, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		rest := string(page)
		for r := Picked + 1; int(r) < len(reasonTexts); r++ {
			var found bool
			if _, rest, found = strings.Cut(rest, "`"+r.String()+"`"); !found {
				t.Fatalf("%s lacks the reason %q, or has it out of order", name, r)
			}
		}
	}
}

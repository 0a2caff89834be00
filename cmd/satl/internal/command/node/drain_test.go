// SPDX-License-Identifier: BSD-2-Clause

package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"satld/api/satl"
	"satld/test/terminal"
	"satld/test/testutil"
)

func TestFollowDrain(t *testing.T) {
	at := func(step satl.DrainStep, detail string) *satl.NodeDrain {
		return &satl.NodeDrain{Node: "n1", State: satl.DrainRunning, Left: time.Minute, Tasks: []satl.DrainTask{{ID: "a", Name: "web.1", Step: step, Detail: detail}}}
	}
	const begun = "draining node n1: deadline in 1m0s\nweb.1: waiting\n"
	for name, c := range map[string]struct {
		answers  []*satl.NodeDrain // nil is an error; the last one repeats
		out, err string
	}{
		"complete, with a change of leader": {
			answers: []*satl.NodeDrain{at("waiting", ""), at("moving", "its successor is starting on n2"), nil, nil, at("stopping", ""), {Node: "n1", State: satl.DrainComplete}},
			out:     "web.1: moving: its successor is starting on n2\nweb.1: stopping\nweb.1: ended, 0 left\nnode n1 is drained: the machine can be stopped\n",
		},
		"complete, with warnings": {
			answers: []*satl.NodeDrain{{Node: "n1", State: satl.DrainComplete, KeepsQuorum: true, Vacant: []satl.DrainTask{{Name: "web.1", Detail: "no room"}}}},
			out: "web.1: ended, 0 left\nWARNING: web.1 does not run yet: no room\nnode n1 is drained: the machine can be stopped, " +
				"but the managers have no majority without it: until it returns, no task is replaced and nothing can be changed\n",
		},
		"active again": {answers: []*satl.NodeDrain{{State: satl.DrainNone}}, err: "was called off"},
		"down":         {answers: []*satl.NodeDrain{{State: satl.DrainUnknown}}, err: "node n1 is down"},
		"no answer":    {answers: []*satl.NodeDrain{nil}, out: "still waiting after 30 s | n1 draining: 1 task left", err: "which continues: no leader"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var out testutil.Buffer
				err := followDrain(t.Context(), &out, *at("waiting", ""), func(context.Context) (satl.NodeDrain, error) {
					answer := c.answers[0]
					if len(c.answers) > 1 {
						c.answers = c.answers[1:]
					}
					if answer == nil {
						return satl.NodeDrain{}, errors.New("no leader")
					}
					return *answer, nil
				})
				if !strings.HasPrefix(out.String(), begun+c.out) || c.err == "" && out.String() != begun+c.out || (err == nil) != (c.err == "") || !strings.Contains(fmt.Sprint(err), c.err) {
					t.Errorf("error %v, output:\n%s", err, &out)
				}
			})
		})
	}
}

func TestDrainOnATerminal(t *testing.T) {
	t.Setenv("TERM", "xterm")
	screen := terminal.Open(t, 80, 24)
	moving := satl.DrainTask{ID: "a", Name: "web.1", Step: "moving", Detail: "its successor is starting on n2"}
	drain := satl.NodeDrain{NodeID: "id", Node: "n1", State: satl.DrainRunning, Left: time.Minute, Tasks: []satl.DrainTask{moving}}
	answers, ended := make(chan satl.NodeDrain), make(chan error)
	go func() {
		ended <- followDrain(t.Context(), screen.TTY, drain, func(context.Context) (satl.NodeDrain, error) { return <-answers, nil })
	}()
	screen.Await(`\An1     draining  1 task left; deadline in 1 min \(\d+ s\)\nweb.1  moving    its successor is starting on n2 \([1-9]\d* s\)\n`)
	answers <- satl.NodeDrain{NodeID: "id", Node: "n1", State: satl.DrainComplete}
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	if got, _ := screen.Wait(); got != "n1     drained\nweb.1  ended\nnode n1 is drained: the machine can be stopped\n" {
		t.Errorf("the last screen is:\n%s", got)
	}
}

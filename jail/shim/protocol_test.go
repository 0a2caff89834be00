// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"satld/jail/internal/thaw"
)

// TestMessageFormats checks the messages against those of other builds with the
// same Version. An upgraded daemon talks to the shim that its predecessor
// started.
func TestMessageFormats(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	for want, message := range map[string]any{
		`{"V":1,"Op":"hello"}`: request{V: Version, Op: opHello},
		`{"V":1,"Op":"create","ID":"c","Create":{"Argv":["runc"],"PidFile":"p","Errors":"e","Timeout":1,"Rows":2,"Columns":3,"Init":{"Pid":0,"Ticks":0,"TTY":true}}}`: request{
			V: Version, Op: opCreate, ID: "c", Create: &CreateRequest{Argv: []string{"runc"}, PidFile: "p", Errors: "e", Timeout: 1, Rows: 2, Columns: 3, Init: Init{TTY: true}},
		},
		`{"V":1,"Op":"start","ID":"c","Start":{"Fifo":"f","Argv":["a"],"Timeout":1}}`:                 request{V: Version, Op: opStart, ID: "c", Start: &StartRequest{Fifo: "f", Argv: []string{"a"}, Timeout: 1}},
		`{"V":1,"Op":"exec","Exec":{"Argv":["a"],"PidFile":"p","Timeout":1}}`:                         request{V: Version, Op: opExec, Exec: &ExecRequest{Argv: []string{"a"}, PidFile: "p", Timeout: 1}},
		`{"V":1,"Op":"resize","ID":"c","Width":4,"Height":5}`:                                         request{V: Version, Op: opResize, ID: "c", Width: 4, Height: 5},
		`{"V":1,"Pid":1,"At":"2026-01-02T03:04:05Z","Containers":2,"Busy":true,"Held":true,"Code":3}`: response{V: Version, Pid: 1, At: at, Containers: 2, Busy: true, Held: true, Code: 3},
		`{"V":1,"Op":"thaw","ID":"c","Thaw":{"Freezers":[{"Path":"p","Frozen":"1","Thawed":"0"}],"Jail":{"Name":"j","Mark":"m"}}}`: request{
			V: Version, Op: opThaw, ID: "c", Thaw: thaw.Steps{Freezers: []thaw.Freezer{{Path: "p", Frozen: "1", Thawed: "0"}}, Jail: thaw.Jail{Name: "j", Mark: "m"}},
		},
		`{"V":1,"Error":"e","Kind":"runtime"}`: response{V: Version, Error: "e", Kind: KindRuntime},
	} {
		if b, err := json.Marshal(message); err != nil || string(b) != want {
			t.Errorf("encoded as %s, %v\nwant %s", b, err, want)
		}
	}
	ops := []string{opHello, opCreate, opStart, opEvents, opFollow, opStdin, opResize, opExec, opAwaitCreate, opForget, opRecord, opQuit}
	if got := strings.Join(ops, " "); got != "hello create start events follow stdin resize exec settle forget record quit" {
		t.Errorf("operations %s", got)
	}
	kinds := []Kind{KindFailed, KindUnsupported, KindNotFound, KindEnded, KindRuntime}
	if b, _ := json.Marshal(kinds); string(b) != `["failed","unsupported","not-found","ended","runtime"]` {
		t.Errorf("kinds %s", b)
	}
}

func TestReply(t *testing.T) {
	for _, c := range []struct {
		err  error
		want string
	}{
		{nil, `{"V":1,"Pid":7}`},
		{errors.New("no"), `{"V":1,"Error":"no","Kind":"failed","Pid":7}`},
		{errorf(KindEnded, "container %s has ended", "c"), `{"V":1,"Error":"container c has ended","Kind":"ended","Pid":7}`},
	} {
		var b strings.Builder
		if err := reply(&b, response{Pid: 7}, c.err); err != nil || b.String() != c.want+"\n" {
			t.Errorf("reply to %v: %s, %v", c.err, b.String(), err)
		}
	}
}

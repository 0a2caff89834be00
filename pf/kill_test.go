// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"satld/traffic/redirect"
)

// The golden file was packed by FreeBSD's own libnv from the same fields.
func TestKillRequest(t *testing.T) {
	text, err := os.ReadFile(filepath.Join("testdata", "killrequest.hex"))
	must(t, err)
	want, err := hex.DecodeString(strings.Join(strings.Fields(string(text)), ""))
	must(t, err)
	if got := killRequest(0xa48e0c6b00000001, 0); !bytes.Equal(got, want) {
		t.Errorf("got\n%x\nwant\n%x", got, want)
	}
	if got := killRequest(1, 0x5242698a); !bytes.Contains(got, []byte("creatorid\x00\x52\x42\x69\x8a\x00")) {
		t.Errorf("the creator is not in network byte order: %x", got)
	}
	reply, err := hex.DecodeString("6c000000000000000000002200000000000000030700080000000000000000000000000000006b696c6c6564000100000000000000")
	must(t, err)
	if n := killedBy(reply); n != 1 {
		t.Errorf("%d killed, but the reply says 1", n)
	}
	if n := killedBy(nil); n != 0 {
		t.Errorf("%d killed without a reply", n)
	}
}

// Cut calls pfctl only once, however many connections there are. If the kernel refuses to kill
// states, or knows none of them, pfctl kills them.
func TestCutCallsPfctlOnce(t *testing.T) {
	const flows = 500
	var states strings.Builder
	for i := range uint64(flows) {
		client := fmt.Sprintf("192.0.2.9:%d", 1024+i)
		fmt.Fprintf(&states, "all tcp 10.88.0.2:80 (192.0.2.1:8080) <- %s ESTABLISHED:ESTABLISHED\n   id: %x creatorid: 8\n", client, 0xa48e0c6b00000000+2*i)
		fmt.Fprintf(&states, "all tcp %s -> 10.88.0.2:80 ESTABLISHED:ESTABLISHED\n   id: %x creatorid: 8\n", client, 0xa48e0c6b00000001+2*i)
	}
	gone := []redirect.Flow{{Key: redirect.Key{Proto: "tcp", Published: 8080}, Endpoint: ports("10.88.0.2:80")[0], All: true}}
	for _, c := range []struct {
		name  string
		kill  func(ids []uint64) (int, error)
		calls int
	}{
		{"killed", func(ids []uint64) (int, error) { return len(ids), nil }, 1},
		{"some ended meanwhile", func(ids []uint64) (int, error) { return 1, nil }, 1},
		{"refused", func([]uint64) (int, error) { return 0, errors.New("inappropriate ioctl for device") }, 3},
		{"unknown", func([]uint64) (int, error) { return 0, nil }, 3},
	} {
		t.Run(c.name, func(t *testing.T) {
			asked := make(map[uint64]bool)
			m := newMemory()
			r := open(t, m, func(cfg *Config) {
				cfg.KillStates = func(ids []uint64) (int, error) {
					for _, id := range ids {
						asked[id] = true
					}
					return c.kill(ids)
				}
			})
			must(t, r.Apply(t.Context(), rulesOf(web("10.88.0.3:80"))))
			m.states, m.calls = states.String(), nil
			if c.calls > 1 { // a call each: one connection is enough
				m.states = strings.Join(strings.SplitAfter(m.states, "\n")[:4], "")
			}
			must(t, r.Cut(t.Context(), gone))
			if len(m.calls) != c.calls {
				t.Errorf("%d calls, want %d", len(m.calls), c.calls)
			}
			if want := strings.Count(m.states, " id: "); len(asked) != want {
				t.Errorf("%d states of %d", len(asked), want)
			}
		})
	}
}

// SPDX-License-Identifier: BSD-2-Clause

//go:build linux

package network

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"satld/test/nettest"
)

func encoded(t rapid.TB, s *state) string {
	text, err := json.Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(text), ":[]", ":null") // a lease without attachments has either
}

// After any changes, and any damage to one of the files, the next daemon reads the same state.
func TestChangesAreReadBack(t *testing.T) {
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		must := func(err error) {
			if err != nil {
				t.Fatal(err)
			}
		}
		path, f := filepath.Join(dir, leasesFile), new(stateFile)
		_, err := f.load(path, "boot")
		must(err)
		must(f.clear())
		id, now := rapid.SampledFrom([]string{"a", "b", "c"}), time.Unix(1e9, 0).UTC()
		edits := []func(s *state, id string){
			func(s *state, id string) {
				s.setNetwork(Network{ID: id, Subnet: netip.MustParsePrefix(fmt.Sprintf("10.%d.0.0/24", id[0]))})
			},
			func(s *state, id string) {
				if len(s.Leases)+len(s.Claims) == 0 { // no state has addresses in a network that it lacks
					delete(s.Networks, id)
				}
			},
			func(s *state, id string) { _, _, _ = s.lease(id, nil, now) },
			func(s *state, id string) {
				_, _, _ = s.lease(id, []Place{{NetworkID: "a", Owner: Owner{ServiceID: id}}}, now) // the network may be missing
			},
			func(s *state, id string) {
				for _, a := range s.Leases[id] {
					s.leave(id, a.NetworkID, now)
				}
			},
			func(s *state, id string) { s.release(id, now) },
			func(s *state, id string) { s.Making[id] = unfinished{For: id, As: now.String()} },
			func(s *state, id string) { delete(s.Making, id) },
			func(s *state, _ string) { s.Services = map[string]Service{} },
			func(s *state, id string) {
				s.Services = map[string]Service{id: {Networks: []string{"a"}, VIP: true, Named: now.Second() < 30}}
			},
		}
		for range rapid.IntRange(1, 20).Draw(t, "changes") {
			now = now.Add(4 * time.Second)
			must(f.set(func(s *state) { edits[rapid.IntRange(0, len(edits)-1).Draw(t, "edit")](s, id.Draw(t, "id")) }))
		}
		if cut := rapid.SampledFrom([]string{"", path, oldPath(path)}).Draw(t, "cut"); cut != "" {
			must(os.Truncate(cut, f.size-2))
		}
		next := new(stateFile)
		_, err = next.load(path, "boot")
		must(err)
		if got, want := encoded(t, next.get()), encoded(t, f.get()); got != want {
			t.Fatalf("read\n%s\nwant\n%s", got, want)
		}
	})
}

// A power failure may cut both files. The networks before the cut outlive it.
func TestBothFilesCut(t *testing.T) {
	dir := t.TempDir()
	m := open(t, dir, newFakeLinks())
	for _, id := range []string{"kept", "lost"} {
		_, err := m.Ensure(t.Context(), Network{ID: id})
		nettest.Must(t, err)
	}
	nettest.Must(t, os.Truncate(m.file.path, m.file.size-5))
	nettest.Must(t, os.Truncate(oldPath(m.file.path), m.file.size-9))
	m = open(t, dir, newFakeLinks())
	if _, ok := m.Get("kept"); !ok || len(m.List()) != 2 {
		t.Errorf("networks %v", m.List())
	}
}

// What a container writes does not depend on the number of others, even with the rewrites.
func TestBytesOfALease(t *testing.T) {
	perLease := func(others int) int64 {
		m := open(t, t.TempDir(), newFakeLinks())
		var written int64
		for i := range others + 200 {
			before, limit := m.file.size, m.file.limit
			attachFor(t, m, fmt.Sprint("c", i), Owner{ServiceID: fmt.Sprint("s", i)})
			if m.file.limit != limit {
				before = 0
			}
			if i >= others {
				written += m.file.size - before
			}
		}
		info, err := os.Stat(m.file.path)
		nettest.Must(t, err)
		if info.Size() != m.file.size {
			t.Fatalf("the file has %d bytes, not %d", info.Size(), m.file.size)
		}
		return written / 200
	}
	if few, many := perLease(30), perLease(300); many > 2*few || many > 2000 {
		t.Errorf("%d bytes for a lease beside 30 others, %d beside 300", few, many)
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"net/netip"
	"os"
	"path/filepath"
	"testing"
)

func TestStateFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "leases.json")
	load := func(boot string) (*state, string, error) {
		f := new(stateFile)
		damaged, err := f.load(path, boot)
		return f.get(), damaged, err
	}
	f := new(stateFile)
	if _, err := f.load(path, "boot1"); err != nil {
		t.Fatal(err)
	}
	lease := []Attachment{{NetworkID: "n", Addr: netip.MustParsePrefix("10.0.0.2/24")}}
	change := func(edit func(*state)) {
		t.Helper()
		if err := f.change(func(s *state) error { edit(s); return nil }); err != nil {
			t.Fatal(err)
		}
	}
	change(func(s *state) {
		s.setNetwork(Network{ID: "n", Subnet: netip.MustParsePrefix("10.0.0.0/24")})
		s.Leases["c"] = lease
	})
	if got, _, err := load("boot1"); err != nil || got.Leases["c"][0] != lease[0] {
		t.Errorf("loaded %+v, %v", got, err)
	}
	if got, _, err := load("boot2"); err != nil || len(got.Leases) > 0 || len(got.Networks) != 1 {
		t.Errorf("after a reboot: loaded %+v, %v; want the networks without leases", got, err)
	}
	if err := os.WriteFile(path, []byte(`{"leases":`), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, aside, err := load("boot1"); err != nil || aside == "" || len(got.Leases) != 1 {
		t.Errorf("torn file: loaded %+v, moved aside to %q, %v", got, aside, err)
	}
	change(func(s *state) { s.Leases["last"] = lease })
	for _, lose := range []func() error{
		func() error { return os.WriteFile(path, []byte(`{"leases":`), 0o600) },
		func() error { return os.Remove(path) },
	} {
		if err := lose(); err != nil {
			t.Fatal(err)
		}
		if got, _, err := load("boot1"); err != nil || len(got.Leases) != 2 {
			t.Errorf("file damaged or lost: loaded %+v, %v; want its copy", got, err)
		}
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(path, 0o700); err != nil { // makes reads fail with EISDIR
		t.Fatal(err)
	}
	if err := os.Remove(path + ".unreadable"); err != nil { // a directory cannot replace it
		t.Fatal(err)
	}
	if got, aside, err := load("boot1"); err != nil || aside == "" || len(got.Leases) != 2 {
		t.Errorf("file unreadable: loaded %+v, moved aside to %q, %v; want its copy", got, aside, err)
	}
	if err := os.WriteFile(path, []byte(`{"version":99}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := load("boot1"); err == nil {
		t.Error("no error for a file of a newer version")
	}
	if err := os.WriteFile(path, []byte(`{"version":1,"networks":null,"leases":null,"released":null}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, _, err := load(""); err != nil || got.Networks == nil || got.Leases == nil || got.Released == nil {
		t.Errorf("file with nulls: loaded %+v, %v", got, err)
	}
}

// TestOldState checks that a file written by the first version can still be
// read.
func TestOldState(t *testing.T) {
	text, err := os.ReadFile(filepath.Join("testdata", "leases-v1.json"))
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "leases.json")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	l, err := readState(path, "6fd6c2f8-0000-4000-8000-000000000001")
	if err != nil {
		t.Fatal(err)
	}
	n := l.Networks[DefaultID]
	if n.Bridge != "satl0" || n.Subnet.String() != "10.88.0.0/20" || n.Cursor.String() != "10.88.0.3" || !l.Networks["back"].Internal {
		t.Errorf("wrong networks: %+v", l.Networks)
	}
	at := l.Leases["c1"]
	if len(at) != 2 || at[0].Addr.String() != "10.88.0.2/20" || at[1].Interface != "eth1" || at[1].MAC != "02:42:0a:58:10:02" {
		t.Errorf("wrong attachments of c1: %+v", at)
	}
	if _, held := l.Released[netip.MustParseAddr("10.88.0.3")]; !held {
		t.Errorf("10.88.0.3 is missing from the released addresses: %v", l.Released)
	}
}

func FuzzState(f *testing.F) {
	f.Add(`{"version":1,"networks":{"n":{"ID":"n","Subnet":"10.0.0.0/24","cursor":""}},"leases":{"c":[{"Addr":"10.0.0.2/24"}]}}`)
	f.Add(`null`)
	f.Fuzz(func(t *testing.T, text string) {
		path := filepath.Join(t.TempDir(), "leases.json")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if l, err := readState(path, "b"); err == nil && (l.Networks == nil || l.Leases == nil || l.Released == nil) {
			t.Error("a map is nil")
		}
	})
}

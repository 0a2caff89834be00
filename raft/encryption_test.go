// SPDX-License-Identifier: BSD-2-Clause

package raft

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"
	hraft "github.com/hashicorp/raft"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/test/testutil"
)

const secretText = "the bytes of a secret 0123456789"

// createSecret creates a secret that contains secretText.
func (m *member) createSecret(t testing.TB, id string) {
	t.Helper()
	err := m.Store().Update(func(tx store.Tx) error {
		return store.CreateSecret(tx, &api.Secret{ID: id, Spec: api.SecretSpec{Annotations: api.Annotations{Name: id}, Data: []byte(secretText)}})
	})
	if err != nil {
		t.Fatal(err)
	}
}

func (m *member) secrets() (ids []string) {
	m.Store().View(func(tx store.ReadTx) {
		all, _ := store.FindSecrets(tx, store.All)
		for _, s := range all {
			if string(s.Spec.Data) == secretText {
				ids = append(ids, s.ID)
			}
		}
	})
	slices.Sort(ids)
	return ids
}

// secretDir returns the state of a node with the secrets a, in a snapshot, and b, in the log.
func secretDir(t testing.TB) string {
	dir := testutil.MemDir(t)
	m := solo(t, Config{Dir: dir})
	m.createSecret(t, "a")
	if err := m.raft.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	m.createSecret(t, "b")
	m.stop()
	return dir
}

// checkSecrets opens the state in dir, and checks that it has both secrets and that no file shows
// them.
func checkSecrets(t *testing.T, dir string, keys ...Key) {
	t.Helper()
	m := solo(t, Config{Dir: dir, Keys: keys})
	if got := m.secrets(); !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("secrets %v", got)
	}
	m.stop()
	if found := testutil.FindText(t, dir, secretText); len(found) > 0 {
		t.Errorf("found the secret in %v", found)
	}
	if rest, err := filepath.Glob(filepath.Join(dir, "snapshots", "*"+unfinished)); err != nil || len(rest) > 0 {
		t.Errorf("left over: %v %v", rest, err)
	}
}

// toPlain turns the state in dir into what versions of satld wrote that did not encrypt it.
func toPlain(t *testing.T, dir string) {
	t.Helper()
	keys := newKeyring([]Key{testKey})
	from, err := openLog(filepath.Join(dir, logFile), keys)
	if err != nil {
		t.Fatal(err)
	}
	to, err := newDB(filepath.Join(dir, plainLogFile), false)
	if err != nil {
		t.Fatal(err)
	}
	first, _ := from.FirstIndex()
	last, _ := from.LastIndex()
	for i := first; i <= last; i++ {
		var l hraft.Log
		if err := errors.Join(from.GetLog(i, &l), to.StoreLog(&l)); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"CurrentTerm", "LastVoteTerm", "LastVoteCand"} {
		if value, err := from.Get([]byte(name)); err == nil {
			if err := to.Set([]byte(name), value); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := errors.Join(from.Close(), to.Close(), os.Remove(filepath.Join(dir, logFile))); err != nil {
		t.Fatal(err)
	}
	snaps, err := openSnapshots(dir, keys, testLogger())
	if err != nil {
		t.Fatal(err)
	}
	list, err := snaps.List()
	if err != nil || len(list) != 1 {
		t.Fatal(list, err)
	}
	meta, content, err := snaps.Open(list[0].ID)
	if err != nil {
		t.Fatal(err)
	}
	defer content.Close()
	_, addresses := hraft.NewInmemTransport("")
	sink, err := snaps.createFile(snaps.FileSnapshotStore, meta.Version, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, addresses)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(sink, content); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(sink.Close(), snaps.remove(meta.ID)); err != nil {
		t.Fatal(err)
	}
	if found := testutil.FindText(t, dir, secretText); len(found) != 2 {
		t.Fatalf("the secret is in %v, want it in the log and the snapshot", found)
	}
}

func copyDir(t *testing.T, from string) string {
	t.Helper()
	to := filepath.Join(testutil.MemDir(t), "copy")
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	return to
}

// TestConvert starts with unencrypted state, also as an interrupted conversion leaves it.
func TestConvert(t *testing.T) {
	plainDir := secretDir(t)
	toPlain(t, plainDir)
	done := copyDir(t, plainDir)
	checkSecrets(t, done, testKey)
	snapshot := func(dir string) string {
		all, err := filepath.Glob(filepath.Join(dir, "snapshots", "*"))
		if err != nil || len(all) != 1 {
			t.Fatal(all, err)
		}
		return all[0]
	}
	// take copies a file or directory of the completed conversion.
	take := func(dir, path string) {
		st, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		to := filepath.Join(dir, strings.TrimPrefix(path, done))
		if st.IsDir() {
			err = os.CopyFS(to, os.DirFS(path))
		} else {
			var b []byte
			if b, err = os.ReadFile(path); err == nil {
				err = os.WriteFile(to, b, 0o600)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for name, step := range map[string]func(dir string){
		"0 before":                     func(string) {},
		"1 half of a snapshot written": func(dir string) { _ = os.Mkdir(filepath.Join(dir, "snapshots", "9-9-9"+unfinished), 0o700) },
		"2 snapshot written":           func(dir string) { take(dir, snapshot(done)) },
		"3 old snapshot partly removed": func(dir string) {
			take(dir, snapshot(done))
			old := snapshot(plainDir)
			renameIn(t, dir, old, plainDir)
		},
		"4 half of the log written":       func(dir string) { writeIn(t, dir, logFile+".new", "half") },
		"5 log written, the old one left": func(dir string) { take(dir, filepath.Join(done, logFile)) },
		"6 a damaged log from before":     func(dir string) { writeIn(t, dir, plainLogFile+".damaged-1", secretText) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := copyDir(t, plainDir)
			step(dir)
			checkSecrets(t, dir, testKey)
		})
	}
}

func writeIn(t *testing.T, dir, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// renameIn marks the copy of a snapshot as unfinished, without its metadata.
func renameIn(t *testing.T, dir, snapshot, from string) {
	t.Helper()
	path := filepath.Join(dir, strings.TrimPrefix(snapshot, from))
	if err := errors.Join(os.Rename(path, path+unfinished), os.Remove(filepath.Join(path+unfinished, "meta.json"))); err != nil {
		t.Fatal(err)
	}
}

// TestSetKeys changes the keys of a running node. Afterwards only the new key is needed, while the
// node writes, and also if the change was interrupted.
func TestSetKeys(t *testing.T) {
	dir := secretDir(t)
	next := Key{4, 5, 6}
	m := solo(t, Config{Dir: dir})
	fill(t, m, 2*batchEntries)
	interrupted := [2]string{}
	m.keys.set([]Key{next, testKey})
	if err := m.snaps.encryptAgain(); err != nil {
		t.Fatal(err)
	}
	interrupted[0] = copyDir(t, dir)
	if _, err := m.db.encryptBatch(1); err != nil {
		t.Fatal(err)
	}
	interrupted[1] = copyDir(t, dir)
	written := make(chan error)
	go func() {
		for i := range 50 {
			if err := m.create(fmt.Sprint("during", i), fmt.Sprint("during", i)); err != nil {
				written <- err
				return
			}
		}
		written <- nil
	}()
	if err := errors.Join(m.SetKeys([]Key{next, testKey}), <-written); err != nil {
		t.Fatal(err)
	}
	want := names(m.Store())
	m.stop()
	if _, err := open(t, Config{Dir: dir, Bootstrap: true}); !errors.Is(err, ErrUnknownKey) {
		t.Errorf("with the old key: %v", err)
	}
	m = solo(t, Config{Dir: dir, Keys: []Key{next}})
	if got := names(m.Store()); len(got) != len(want) || len(got) != 2*batchEntries+50 {
		t.Errorf("%d services, want %d", len(got), len(want))
	}
	m.stop()
	checkSecrets(t, dir, next)
	for _, dir := range interrupted {
		m := solo(t, Config{Dir: dir, Keys: []Key{next, testKey}})
		if err := m.SetKeys([]Key{next, testKey}); err != nil {
			t.Fatal(err)
		}
		m.stop()
		checkSecrets(t, dir, next)
	}
}

// TestSetKeysDuringSnapshot changes the keys while a snapshot is written with the old one.
func TestSetKeysDuringSnapshot(t *testing.T) {
	dir := secretDir(t)
	next := Key{4, 5, 6}
	m := solo(t, Config{Dir: dir})
	sink, err := m.snaps.Create(1, m.raft.AppliedIndex(), m.raft.CurrentTerm(), m.singleServer(), 1, m.transport)
	if err != nil {
		t.Fatal(err)
	}
	changed := make(chan error, 1)
	go func() { changed <- m.SetKeys([]Key{next, testKey}) }()
	for m.keys.current() != next {
		time.Sleep(time.Millisecond)
	}
	var all *api.StoreSnapshot
	m.Store().View(func(tx store.ReadTx) { all, err = m.Store().Save(tx) })
	if err := errors.Join(err, writeSnapshot(sink, m.fsm.version(), all), sink.Close(), <-changed); err != nil {
		t.Fatal(err)
	}
	m.stop()
	checkSecrets(t, dir, next)
}

// TestExchangedEntries checks that an entry is accepted only at its own place.
func TestExchangedEntries(t *testing.T) {
	r := newKeyring([]Key{testKey})
	l := &hraft.Log{Index: 7, Term: 2, Type: hraft.LogCommand, Data: []byte("data"), Extensions: []byte("extensions")}
	good := *encryptEntry(testKey, l)
	back := good
	if err := decryptEntry(r, &back); err != nil || string(back.Data) != "data" || string(back.Extensions) != "extensions" {
		t.Errorf("%+v, %v", back, err)
	}
	for name, change := range map[string]func(l *hraft.Log){
		"index":    func(l *hraft.Log) { l.Index++ },
		"term":     func(l *hraft.Log) { l.Term-- },
		"type":     func(l *hraft.Log) { l.Type = hraft.LogNoop },
		"data":     func(l *hraft.Log) { l.Data = append(bytes.Clone(l.Data), 0) },
		"no data":  func(l *hraft.Log) { l.Data = nil },
		"key":      func(l *hraft.Log) { l.Extensions = []byte{encryptedVersion, 1, 2, 3, 4} },
		"original": func(bad *hraft.Log) { *bad = *l },
	} {
		bad := good
		change(&bad)
		if err := decryptEntry(r, &bad); err == nil {
			t.Errorf("accepted with another %s", name)
		}
	}
}

// encrypted returns the file of a snapshot with a content, and the store to read it.
func encrypted(t testing.TB, content []byte) (path string, snaps *encryptedSnapshots) {
	dir := t.TempDir()
	snaps, err := openSnapshots(dir, newKeyring([]Key{testKey}), testLogger())
	if err != nil {
		t.Fatal(err)
	}
	_, addresses := hraft.NewInmemTransport("")
	sink, err := snaps.Create(1, 5, 1, hraft.Configuration{}, 1, addresses)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sink.Write(content); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	return snaps.statePath(sink.ID()), snaps
}

// In a bubble the clock stands still, so the copy is made in the same millisecond as the snapshot.
func TestReplaceNewSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path, snaps := encrypted(t, []byte(secretText))
		if err := snaps.replace(snaps.FileSnapshotStore, filepath.Base(filepath.Dir(path)), olderKey); err != nil {
			t.Fatal(err)
		}
		list, err := snaps.List()
		if err != nil || len(list) != 1 {
			t.Fatal(list, err)
		}
		_, r, err := snaps.Open(list[0].ID)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		if got, err := io.ReadAll(r); err != nil || string(got) != secretText {
			t.Errorf("the copy has %q: %v", got, err)
		}
	})
}

// TestSnapshotSize checks that raft learns the size of the content, which it sends to followers.
func TestSnapshotSize(t *testing.T) {
	for _, size := range []int{0, 1, 64 << 10, 200_000} {
		content := bytes.Repeat([]byte("x"), size)
		path, snaps := encrypted(t, content)
		meta, r, err := snaps.Open(filepath.Base(filepath.Dir(path)))
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(r)
		if err := errors.Join(err, r.Close()); err != nil || !bytes.Equal(got, content) || meta.Size != int64(size) {
			t.Errorf("%d bytes: read %d, size %d, %v", size, len(got), meta.Size, err)
		}
	}
}

// TestChangedSnapshot checks that a snapshot is read only as a whole and in its order, also if someone
// has adapted the checksum.
func TestChangedSnapshot(t *testing.T) {
	content := make([]byte, 300_000)
	for i := range content {
		content[i] = byte(i / 1000)
	}
	path, snaps := encrypted(t, content)
	good, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	head, err := age.ExtractHeader(bytes.NewReader(good))
	if err != nil {
		t.Fatal(err)
	}
	const chunk = 64<<10 + 16
	first := len(head) + 16
	exchanged := slices.Concat(good[:first], good[first+chunk:first+2*chunk], good[first:first+chunk], good[first+2*chunk:])
	for name, bad := range map[string][]byte{"cut": good[:first+2*chunk], "exchanged": exchanged} {
		r, size, err := age.DecryptReaderAt(bytes.NewReader(bad), int64(len(bad)), snaps.keys)
		if err == nil {
			_, err = io.Copy(io.Discard, io.NewSectionReader(r, 0, size))
		}
		if err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

// FuzzSnapshot checks that no input makes the decoder panic or take much memory, and that a changed
// file is not accepted.
func FuzzSnapshot(f *testing.F) {
	s := store.NewMemoryStore(nil)
	if err := s.Update(func(tx store.Tx) error { return store.CreateService(tx, service("s", "web")) }); err != nil {
		f.Fatal(err)
	}
	var all *api.StoreSnapshot
	s.View(func(tx store.ReadTx) { all, _ = s.Save(tx) })
	var good bytes.Buffer
	if err := writeSnapshot(&good, 3, all); err != nil {
		f.Fatal(err)
	}
	f.Add(good.Bytes())
	f.Add([]byte(snapshotMagic))
	f.Add(append(good.Bytes()[:16:16], 0x0f, 0xff, 0xff, 0xff))
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _, _ = readSnapshot(bytes.NewReader(b), newTaskLedger())
		l := &hraft.Log{Extensions: append([]byte{encryptedVersion}, b[:min(4, len(b))]...), Data: b}
		if decryptEntry(newKeyring([]Key{testKey}), l) == nil {
			t.Error("accepted an entry that was not encrypted with the key")
		}
	})
}

// plainWrites is a log that writes entries unencrypted.
type plainWrites struct{ *encryptedLog }

func (p plainWrites) StoreLog(l *hraft.Log) error    { return p.BoltStore.StoreLog(l) }
func (p plainWrites) StoreLogs(l []*hraft.Log) error { return p.BoltStore.StoreLogs(l) }

func (p plainWrites) GetLog(i uint64, l *hraft.Log) error {
	if err := p.BoltStore.GetLog(i, l); err != nil || l.Type == hraft.LogCommand {
		return err
	}
	if _, err := entryKey(l); err != nil {
		return nil // written by this type
	}
	return decryptEntry(p.keys, l)
}

// BenchmarkCommit measures a write with and without encryption, on the disk of the temporary directory.
func BenchmarkCommit(b *testing.B) {
	unencrypted := func(d diskStore) diskStore { return plainWrites{d.(*encryptedLog)} }
	for _, size := range []int{1 << 10, 500 << 10} {
		for name, disk := range map[string]func(diskStore) diskStore{"encrypted": nil, "plain": unencrypted} {
			b.Run(fmt.Sprintf("%s/%dKiB", name, size>>10), func(b *testing.B) {
				m := solo(b, Config{Dir: b.TempDir(), disk: disk})
				if err := m.create("a", "web"); err != nil {
					b.Fatal(err)
				}
				pad := strings.Repeat("x", size)
				for b.Loop() {
					err := m.Store().Update(func(tx store.Tx) error {
						s := store.GetService(tx, "a")
						s.Spec.Annotations.Labels = map[string]string{"pad": pad}
						return store.UpdateService(tx, s)
					})
					if err != nil {
						b.Fatal(err)
					}
				}
				m.stop()
			})
		}
	}
}

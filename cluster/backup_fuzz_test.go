// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"satld/cluster/internal/backup"
)

// scryptCost finds the cost of the key in the header of an encrypted file.
var scryptCost = regexp.MustCompile(`(?m)^-> scrypt \S+ (\d+)$`)

// FuzzRestore restores arbitrary files. Checksums would keep most changes from the readers of the
// description and of the store, so info and state replace these in a file that is a whole backup.
// Nothing may be written outside the state directory, and a refused backup leaves that as it was.
func FuzzRestore(f *testing.F) {
	n := startNode(f, stateDir(f), newFake(), nil)
	createSecret(f, n)
	awaitLive(f, n, create(f, n, replicas("web", 1, ingress(0, 80))).ID, 1)
	plain := plainBackup(f, n)
	whole, readErr := backup.Read(bytes.NewReader(plain))
	info, infoErr := json.Marshal(whole.Info)
	var encrypted bytes.Buffer
	w, err := backup.Encrypt(&encrypted, passphrase, 1)
	if err != nil {
		f.Fatal(err)
	}
	if err := errors.Join(n.stop(), readErr, infoErr, whole.Write(w), w.Close()); err != nil {
		f.Fatal(err)
	}
	f.Add(plain, info, whole.Store)
	f.Add(encrypted.Bytes(), []byte(nil), []byte(nil))
	f.Add(plain, []byte(nil), []byte(nil))
	for _, name := range []string{"../outside", "certificates/../../outside"} {
		var extra bytes.Buffer
		if err := tar.NewWriter(&extra).WriteHeader(&tar.Header{Name: name}); err != nil {
			f.Fatal(err)
		}
		f.Add(append(extra.Bytes(), plain...), []byte(nil), []byte(nil))
	}
	f.Fuzz(func(t *testing.T, file, info, state []byte) {
		if m := scryptCost.FindSubmatch(file); m != nil && len(m[1]) > 1 {
			t.Skip("deriving the key takes long, as it should")
		}
		if a, err := backup.Read(bytes.NewReader(file)); err == nil && len(state) > 0 && json.Unmarshal(info, &a.Info) == nil {
			a.Store = state
			var changed bytes.Buffer
			if a.Write(&changed) == nil {
				file = changed.Bytes()
			}
		}
		dir := stateDir(t)
		if err := errors.Join(os.Mkdir(dir, 0o700), writeRecord(recordPath(dir), clusterRecord{Advertise: "127.0.0.9"})); err != nil {
			t.Fatal(err)
		}
		before := filesIn(t, filepath.Dir(dir))
		_, err := Restore(dir, bytes.NewReader(file), ask, testLogger())
		after := filesIn(t, filepath.Dir(dir))
		if err != nil {
			if !maps.Equal(before, after) {
				t.Fatalf("%v; but there are %q", err, slices.Sorted(maps.Keys(after)))
			}
			return
		}
		for name := range after {
			if !restoredFile.MatchString(name) {
				t.Errorf("restored %s", name)
			}
		}
		if saved, err := readSavedState(Config{StateDir: dir}); err != nil || !saved.hasStore {
			t.Errorf("the next start finds no store: %v", err)
		}
	})
}

// restoredFile matches what a restore may create.
var restoredFile = regexp.MustCompile(`^(\.|state(/cluster\.json|/raft(/.*)?|/certificates(/swarm-[\w.-]+)?)?)$`)

// filesIn returns the content of all files below a directory, by relative path. That of a directory is "".
func filesIn(t *testing.T, dir string) map[string]string {
	t.Helper()
	files, root := map[string]string{}, os.DirFS(dir)
	err := fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		var content []byte
		if err == nil && !d.IsDir() {
			content, err = fs.ReadFile(root, name)
		}
		files[name] = string(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

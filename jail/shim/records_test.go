// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

// TestRecordFormats checks that this build reads the records of other builds,
// and writes records that they can read.
func TestRecordFormats(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC)
	for _, c := range []struct {
		value any
		text  string
	}{
		{Init{Pid: 7, Ticks: 8}, `{"Pid":7,"Ticks":8}`},
		{
			Init{Pid: 7, Ticks: 8, Waiting: "runc\x00init", OOMFile: "/f", End: []string{"kill"}, TTY: true, Stdin: true, StdinOnce: true, LogMaxSize: 9, LogMaxFiles: 10},
			`{"Pid":7,"Ticks":8,"Waiting":"runc\u0000init","OOMFile":"/f","End":["kill"],"TTY":true,"Stdin":true,"StdinOnce":true,"LogMaxSize":9,"LogMaxFiles":10}`,
		},
		{Started{At: at}, `{"At":"2026-01-02T03:04:05.000000006Z"}`},
		{Exit{Code: 137, At: at, OOMKilled: true}, `{"Code":137,"At":"2026-01-02T03:04:05.000000006Z","OOMKilled":true}`},
	} {
		if b, err := json.Marshal(c.value); err != nil || string(b) != c.text {
			t.Errorf("written as %s, %v\nwant %s", b, err, c.text)
		}
		got := reflect.New(reflect.TypeOf(c.value))
		if err := json.Unmarshal([]byte(c.text), got.Interface()); err != nil || !reflect.DeepEqual(got.Elem().Interface(), c.value) {
			t.Errorf("%s is read as %+v, %v", c.text, got.Elem(), err)
		}
	}
}

// emptyContainer returns a state directory with an empty directory of container c.
func emptyContainer(t *testing.T) Dir {
	t.Helper()
	d := Dir(t.TempDir())
	if err := os.MkdirAll(d.Container("c"), 0o700); err != nil {
		t.Fatal(err)
	}
	return d
}

func TestDamagedRecords(t *testing.T) {
	readers := map[string]func(Dir) (bool, error){
		initName:  func(d Dir) (bool, error) { _, ok, err := d.ReadInit("c"); return ok, err },
		exitName:  func(d Dir) (bool, error) { _, ok, err := d.ReadExit("c"); return ok, err },
		endedName: func(d Dir) (bool, error) { _, ok, err := d.readEnded("c"); return ok, err },
	}
	damages := map[string]string{"empty": "", "zeros": "\x00\x00\x00\x00", "cut": `{"Pid":1`, "other": `["Pid"]`}
	for name, read := range readers {
		d := emptyContainer(t)
		if ok, err := read(d); ok || err != nil {
			t.Errorf("%s is missing: read %t, %v", name, ok, err)
		}
		for damage, text := range damages {
			path := d.file("c", name)
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			if ok, err := read(d); ok || !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), path) {
				t.Errorf("%s is %q: read %t, %v; want ErrDamaged", name, damage, ok, err)
			}
		}
	}
	d := emptyContainer(t)
	os.WriteFile(d.file("c", initName), []byte("{}"), 0o600)
	if _, ok, err := d.ReadInit("c"); ok || !errors.Is(err, ErrDamaged) {
		t.Errorf("a record without a process: read %t, %v; want ErrDamaged", ok, err)
	}
	// The modification time of the file tells when the process was started.
	at := time.Unix(1e9, 0)
	os.WriteFile(d.file("c", startedName), nil, 0o600)
	os.Chtimes(d.file("c", startedName), at, at)
	if st, ok, err := d.ReadStarted("c"); !ok || err != nil || !st.At.Equal(at) {
		t.Errorf("a damaged record of the start: read %+v, %t, %v", st, ok, err)
	}
}

// TestFirstExitKept checks that the first recorded exit is kept, unless it
// cannot be read.
func TestFirstExitKept(t *testing.T) {
	read := func(d Dir) int {
		t.Helper()
		e, ok, err := d.ReadExit("c")
		if !ok || err != nil {
			t.Fatalf("%t, %v", ok, err)
		}
		return e.Code
	}
	for name, write := range map[string]func(Dir, Exit) error{
		"by the daemon": func(d Dir, e Exit) error { return d.WriteExit("c", e) },
		"by the shim": func(d Dir, e Exit) error {
			if err := d.writeEnded("c", Init{}, e); err != nil {
				return err
			}
			return d.publishEnded("c")
		},
	} {
		d := emptyContainer(t)
		for i, damaged := range []bool{false, false, true} {
			if damaged {
				os.WriteFile(d.file("c", exitName), nil, 0o600)
			}
			if err := write(d, Exit{Code: i}); err != nil {
				t.Errorf("%s: %v", name, err)
			}
			if want := map[bool]int{false: 0, true: i}[damaged]; read(d) != want {
				t.Errorf("%s, write %d: exit code %d, want %d", name, i, read(d), want)
			}
		}
	}
}

func TestUnreadableRecord(t *testing.T) {
	d := emptyContainer(t)
	if err := os.Mkdir(d.file("c", initName), 0o700); err != nil { // reads fail with EISDIR
		t.Fatal(err)
	}
	if _, _, err := d.ReadInit("c"); !errors.Is(err, ErrDamaged) {
		t.Errorf("%v, want %v", err, ErrDamaged)
	}
}

func TestReadPid(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pid")
	if _, err := ReadPid(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a missing file: unexpected error %v", err)
	}
	for text, want := range map[string]int{"12": 12, "12\n": 12, "": 0, "0": 0, "-1": 0, "x": 0} {
		os.WriteFile(path, []byte(text), 0o600)
		if pid, err := ReadPid(path); pid != want || (err == nil) != (want > 0) {
			t.Errorf("%q: read pid %d, %v", text, pid, err)
		}
	}
}

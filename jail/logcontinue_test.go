// SPDX-License-Identifier: BSD-2-Clause

//go:build linux || freebsdhost

package jail

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/containerd/errdefs"
)

// text returns the bytes of the selected output.
func (n *node) text(id string, q LogQuery) string {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var b bytes.Buffer
	err := n.Logs(ctx, id, q, func(l LogLine) error {
		b.Write(l.Line)
		return nil
	})
	if err != nil {
		n.t.Fatal(err)
	}
	return b.String()
}

// TestLogContinues lets several containers write one log, as the runs of one container do.
func TestLogContinues(t *testing.T) {
	n := newNode(t)
	ctx := context.Background()
	run := func(s Spec, script string) {
		t.Helper()
		s.Args[len(s.Args)-1] = script
		n.start(s)
		n.wait(s.ID)
	}
	first := n.spec(`true`)
	first.Log = first.ID
	run(first, `echo one; printf two`)
	if !onJails { // a jail's name is not used twice
		run(first, `echo " and a half"; printf 'x\r\000\377' >&2; echo`)
	} else {
		again := n.spec(`true`)
		again.Log = first.ID
		run(again, `echo " and a half"; printf 'x\r\000\377' >&2; echo`)
	}
	second := n.spec(`true`)
	second.Log = first.ID
	run(second, `echo three`)
	const all = "one\ntwo and a half\n\nthree\n"
	if got := n.text(second.ID, LogQuery{Log: first.ID, Stdout: true}); got != all {
		t.Errorf("stdout %q, want %q", got, all)
	}
	if got := n.text(second.ID, LogQuery{Log: first.ID, Stderr: true, Follow: true}); got != "x\r\000\377" {
		t.Errorf("stderr %q", got)
	}
	if got := n.text(second.ID, LogQuery{Log: first.ID, Stdout: true, Tail: 2}); got != "\nthree\n" {
		t.Errorf("tail %q", got)
	}

	var own bytes.Buffer
	if err := n.Attach(ctx, second.ID, FromStart, nil, &own, &own); err != nil || own.String() != "three\n" {
		t.Errorf("output of the last run: %q, %v", own.String(), err)
	}
	var whole bytes.Buffer
	if err := n.Attach(ctx, second.ID, FromLog, nil, &whole, nil); err != nil || whole.String() != all {
		t.Errorf("output of all runs: %q, %v", whole.String(), err)
	}

	failing := n.spec(`true`)
	failing.Log, failing.Args = first.ID, []string{"/missing"}
	_, err := n.Create(ctx, failing)
	if err == nil {
		_, err = n.Start(ctx, failing.ID)
	}
	if err == nil {
		t.Fatal("a container without a program started")
	}
	for _, id := range []string{first.ID, failing.ID, second.ID} {
		if err := n.Delete(ctx, id); err != nil {
			t.Fatal(err)
		}
		if err := n.Forget(ctx, id); err != nil {
			t.Fatal(err)
		}
	}
	if got := n.text(second.ID, LogQuery{Log: first.ID, Stdout: true}); got != all {
		t.Errorf("after a failed start, with all containers forgotten: %q", got)
	}
	if err := n.ForgetLog(ctx, first.ID); err != nil {
		t.Fatal(err)
	}
	if err := n.Logs(ctx, first.ID, LogQuery{Log: first.ID}, nil); !errdefs.IsNotFound(err) {
		t.Errorf("log after ForgetLog: %v", err)
	}
}

// TestOldLog reads the log of a container of an older daemon, which kept it in the container's
// own directory, and continues it.
func TestOldLog(t *testing.T) {
	n := newNode(t)
	s := n.spec(`echo new`)
	s.Log = s.ID
	dir := n.dir.Logs(s.ID)
	if err := os.CopyFS(dir, os.DirFS(filepath.Join("logfile", "testdata", "old"))); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(n.dir.File(s.ID, "exit.json"), []byte(`{"Code":0,"At":"2026-01-02T03:04:05Z"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	const old = "first\r\nsecond\x00\xff\nno newline"
	if got := n.text(s.ID, LogQuery{Log: s.ID, Stdout: true}); got != old {
		t.Errorf("old log %q", got)
	}
	if onJails { // the next run has another name, and a new log
		return
	}
	n.start(s)
	n.wait(s.ID)
	if got := n.text(s.ID, LogQuery{Log: s.ID, Stdout: true}); got != old+"new\n" {
		t.Errorf("continued log %q", got)
	}
	if got := n.text(s.ID, LogQuery{Log: s.ID, Stderr: true, Until: time.Now()}); got != "an error\n" {
		t.Errorf("old errors %q", got)
	}
}

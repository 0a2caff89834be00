// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"satld/internal/model/replica"
)

func TestCopiesCarryTheReplica(t *testing.T) {
	s, labels := open(t, t.TempDir()), map[string]string{}
	mark := replica.Mark{Stack: "shop", Key: "db", Replica: replica.NewID(), Target: "/data", Used: 1}
	mark.AddTo(labels)
	labels[replica.Label] = replica.Claim{Replica: mark.Replica, TaskID: "task", Target: mark.Target}.String()
	write(t, "rows", create(t, s, Spec{Name: "db", Labels: labels}, "").Path, "file")

	var archive, zipped bytes.Buffer
	try(t, s.Export(t.Context(), "db", "", &archive, nil))
	zip := gzip.NewWriter(&zipped)
	_, err := zip.Write(archive.Bytes())
	try(t, err, zip.Close())
	expect := func(v Volume, err error, want replica.Mark) {
		t.Helper()
		try(t, err)
		marks := replica.MarksIn(v.Labels)
		if len(marks) != 1 || marks[0].Copied == 0 || v.Labels[replica.Label] != "" {
			t.Fatalf("%s has the labels %v, want the mark of a copy, and no claim", v.Name, v.Labels)
		}
		if want.Copied = marks[0].Copied; marks[0] != want {
			t.Errorf("%s has the mark %+v, want %+v", v.Name, marks[0], want)
		}
		if files := names(t, v.Path); !slices.Equal(files, []string{"file"}) || content(v.Path, "file") != "rows" {
			t.Errorf("%s has the files %q", v.Name, files)
		}
	}
	for name, data := range map[string][]byte{"plain": archive.Bytes(), "zipped": zipped.Bytes()} {
		v, err := s.Import(t.Context(), Spec{Name: name}, bytes.NewReader(data))
		expect(v, err, mark)
	}
	clone, err := s.Clone(t.Context(), "db", "", Spec{Name: "clone"}, nil)
	mark.Target = ""
	expect(clone, err, mark)

	list := exec.Command("tar", "-tf", "-")
	list.Stdin = &archive
	if out, err := list.CombinedOutput(); err != nil || string(out) != "./\n./file\n" {
		t.Errorf("tar lists %q: %v", out, err)
	}
}

func TestImportReadsTheFirstHeader(t *testing.T) {
	s := open(t, t.TempDir())
	for name, c := range map[string]struct{ comment, wantErr string }{
		"git-archive": {comment: "4e40268a"},
		"no-json":     {headerPrefix + "[", "record of its replicas is damaged"},
		"invalid-id":  {headerPrefix + `[{"Stack":"shop","Key":"db","Replica":"x"}]`, `"x" is not the ID of a replica`},
	} {
		var archive bytes.Buffer
		w := tar.NewWriter(&archive)
		try(t, w.WriteHeader(&tar.Header{Typeflag: tar.TypeXGlobalHeader, PAXRecords: map[string]string{paxComment: c.comment}}), w.Close())
		v, err := s.Import(t.Context(), Spec{Name: name}, &archive)
		if c.wantErr == "" && (err != nil || len(v.Labels) > 0) {
			t.Errorf("%s: got the labels %v, and %v", name, v.Labels, err)
		}
		if c.wantErr != "" && (err == nil || !strings.Contains(err.Error(), c.wantErr)) {
			t.Errorf("%s: got %v, want %q", name, err, c.wantErr)
		}
	}
}

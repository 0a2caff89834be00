// SPDX-License-Identifier: BSD-2-Clause

package mirror

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"satld/test/testutil"
)

// stream makes a stream of messages. An entry is written as JSON.
func stream(parts ...any) []byte {
	var b []byte
	for i := 0; i < len(parts); i += 2 {
		data, ok := parts[i+1].([]byte)
		if !ok {
			data, _ = json.Marshal(parts[i+1])
		}
		b = append(binary.AppendUvarint(append(b, byte(parts[i].(message))), uint64(len(data))), data...)
	}
	return b
}

func at(offset uint64, data string) []byte {
	return append(binary.LittleEndian.AppendUint64(nil, offset), data...)
}

// hostile are streams that try to write or change files outside the copy, with a link that leads to
// them. %s is the directory outside.
func hostile(outside string) map[string][]byte {
	file := func(name string) entry {
		return entry{Name: []byte(name), New: true, Mode: unix.S_IFREG | 0o666, Size: 3}
	}
	link := entry{Name: []byte("link"), New: true, Mode: unix.S_IFLNK | 0o777, Target: []byte(outside)}
	toFile := entry{Name: []byte("link"), New: true, Mode: unix.S_IFLNK | 0o777, Target: []byte(filepath.Join(outside, "file"))}
	changed := entry{Name: []byte("link"), Mode: unix.S_IFREG | 0o666, Size: 3}
	return map[string][]byte{
		"parent":             stream(msgEntry, file("../file"), msgData, at(0, "bad")),
		"absolute":           stream(msgEntry, file(filepath.Join(outside, "file")), msgData, at(0, "bad")),
		"through a link":     stream(msgEntry, link, msgEntry, file("link/file"), msgData, at(0, "bad")),
		"a linked file":      stream(msgEntry, toFile, msgEntry, changed, msgData, at(0, "bad")),
		"mode of a link":     stream(msgEntry, link, msgEntry, entry{Name: []byte("link"), Mode: unix.S_IFDIR | 0o777}),
		"removal":            stream(msgEntry, link, msgRemove, []byte("link/file")),
		"removal above":      stream(msgRemove, []byte("../outside/file")),
		"removal of all":     stream(msgRemove, []byte(".")),
		"hard link":          stream(msgEntry, link, msgEntry, entry{Name: []byte("x"), New: true, Link: []byte("link/file")}),
		"hard link above":    stream(msgEntry, entry{Name: []byte("x"), New: true, Link: []byte("../outside/file")}),
		"device as a file":   stream(msgEntry, entry{Name: []byte("link"), New: true, Mode: unix.S_IFCHR | 0o666, Device: [2]uint32{noDevice, 1}}, msgEntry, changed),
		"far content":        stream(msgEntry, file("x"), msgData, at(1<<62, "bad")),
		"negative content":   stream(msgEntry, file("x"), msgData, at(1<<63, "bad")),
		"large hole":         stream(msgEntry, file("x"), msgHole, at(0, "\xff\xff\xff\xff\xff\xff\xff\x7f")),
		"content of nothing": stream(msgData, at(0, "bad")),
		"long message":       append([]byte{byte(msgEntry)}, 0xff, 0xff, 0xff, 0xff, 0x7f),
		"no kind":            stream(msgEntry, entry{Name: []byte("x"), New: true}),
		"file as the tree":   stream(msgEntry, entry{New: true, Mode: unix.S_IFREG}),
		"cut":                stream(msgEntry, file("x"))[:10],
	}
}

// surroundings returns a directory for a copy, and one beside it with a file.
func surroundings(t testing.TB) (copy, outside string) {
	t.Helper()
	dir := t.TempDir()
	copy, outside = filepath.Join(dir, "copy"), filepath.Join(dir, "outside")
	for _, d := range []string{copy, outside} {
		if err := os.Mkdir(d, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(outside, "file"), []byte("own"), 0o644); err != nil {
		t.Fatal(err)
	}
	return copy, outside
}

func checkOutside(t testing.TB, outside string, was map[string]string) {
	t.Helper()
	if now := describe(outside); len(now) != len(was) || now["file"] != was["file"] || now["."] != was["."] {
		t.Errorf("files outside the copy changed: %v", now)
	}
	if above, err := os.ReadDir(filepath.Dir(outside)); err != nil || len(above) != 2 {
		t.Errorf("beside the copy are %v, %v", above, err)
	}
}

// A malicious node cannot reach files outside the copy.
func TestHostileStreams(t *testing.T) {
	if !testutil.Privileged() {
		t.Skip("SKIPPED: devices require root")
	}
	_, outside := surroundings(t)
	for name := range hostile(outside) {
		t.Run(name, func(t *testing.T) {
			copy, outside := surroundings(t)
			was := describe(outside)
			if err := Apply(t.Context(), copy, bytes.NewReader(hostile(outside)[name])); err == nil {
				t.Error("the stream was accepted")
			}
			checkOutside(t, outside, was)
		})
	}
}

func FuzzApply(f *testing.F) {
	_, outside := surroundings(f)
	for _, data := range hostile(outside) {
		f.Add(data)
	}
	f.Add(stream(
		msgEntry, entry{Name: []byte("d"), New: true, Mode: unix.S_IFDIR},
		msgEntry, entry{Name: []byte("d/f"), New: true, Mode: unix.S_IFREG | 0o600, Size: 9}, msgData, at(1, "x"), msgHole, at(0, "\x01\x00\x00\x00\x00\x00\x00\x00"),
		msgEntry, entry{Name: []byte("d/l"), New: true, Link: []byte("d/f")},
		msgEntry, entry{Name: []byte("d"), Mode: unix.S_IFDIR | 0o700},
		msgRemove, []byte("d/f"),
	))
	f.Fuzz(func(t *testing.T, data []byte) {
		copy, outside := surroundings(t)
		was := describe(outside)
		_ = Apply(t.Context(), copy, bytes.NewReader(data)) // most fail
		checkOutside(t, outside, was)
	})
}

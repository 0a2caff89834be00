// SPDX-License-Identifier: BSD-2-Clause

package jsonlog

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"satld/jail"
)

const (
	// rotationInterval is the least time between two rotations, in which shippers can find and read a file.
	rotationInterval = 10 * time.Second
	// maxExcess is how far a file may exceed its size until then.
	maxExcess = 32 << 20
)

// entry is a line of a file.
type entry struct {
	Log    string            `json:"log"`
	Stream string            `json:"stream"`
	Attrs  map[string]string `json:"attrs,omitempty"`
	Time   time.Time         `json:"time"`
}

// file appends to the JSON log of a container. As in Docker, a full file gets the suffix .1, and older ones higher
// numbers.
type file struct {
	path     string
	maxSize  int64
	maxFiles int
	attrs    map[string]string
	rotated  time.Time // or when this daemon began the copy

	out  *os.File
	size int64
	last entry // before open
}

// open opens the file, removes an incomplete last line, and finds the last entry.
func (f *file) open() (err error) {
	if err := os.MkdirAll(filepath.Dir(f.path), 0o700); err != nil {
		return err
	}
	if f.last, f.size, err = lastEntry(f.path); err == nil && f.size == 0 {
		f.last, _, err = lastEntry(f.numbered(1))
	}
	if err != nil {
		return err
	}
	if f.out, err = os.OpenFile(f.path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600); err != nil {
		return err
	}
	if err := f.out.Truncate(f.size); err != nil {
		return errors.Join(err, f.out.Close())
	}
	return nil
}

// tailSize holds several entries of the greatest length: 16 KiB of output, escaped.
const tailSize = 1 << 20

// lastEntry returns the last intact entry of a file, and where it ends. A missing file has none.
func lastEntry(path string) (last entry, end int64, err error) {
	in, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return last, 0, nil
	} else if err != nil {
		return last, 0, err
	}
	defer in.Close()
	info, err := in.Stat()
	if err != nil {
		return last, 0, err
	}
	tail := make([]byte, min(info.Size(), tailSize))
	start := info.Size() - int64(len(tail))
	if _, err := in.ReadAt(tail, start); err != nil {
		return last, 0, err
	}
	for len(tail) > 0 {
		begin := bytes.LastIndexByte(tail[:len(tail)-1], '\n') + 1
		if tail[len(tail)-1] == '\n' && json.Unmarshal(tail[begin:], &last) == nil {
			return last, start + int64(len(tail)), nil
		}
		tail = tail[:begin]
	}
	return entry{}, 0, nil
}

// add appends a line, unless the file had it when it was opened. The times of a log's lines increase strictly.
func (f *file) add(l jail.LogLine) error {
	e := entry{Log: string(l.Line), Stream: l.Stream, Attrs: f.attrs, Time: l.Time.UTC()}
	if e.Time.Equal(f.last.Time) { // the next run may have continued an unfinished line
		rest, continued := strings.CutPrefix(e.Log, f.last.Log)
		if !continued || rest == "" {
			return nil
		}
		e.Log, e.Time = rest, e.Time.Add(time.Nanosecond)
	} else if e.Time.Before(f.last.Time) {
		return nil
	}
	line, err := json.Marshal(e)
	if err != nil {
		return err
	}
	if excess := f.size - f.maxSize; excess >= maxExcess || excess >= 0 && time.Since(f.rotated) >= rotationInterval {
		if err := f.rotate(); err != nil {
			return fmt.Errorf("rotate %s: %w", f.path, err)
		}
	}
	n, err := f.out.Write(append(line, '\n'))
	f.size += int64(n)
	return err
}

// numbered returns the path of the nth older file.
func (f *file) numbered(n int) string {
	if n == 0 {
		return f.path
	}
	return fmt.Sprintf("%s.%d", f.path, n)
}

func (f *file) rotate() error {
	oldest := 0
	for ; oldest < f.maxFiles-1; oldest++ {
		if _, err := os.Stat(f.numbered(oldest)); errors.Is(err, os.ErrNotExist) {
			break
		}
	}
	if err := os.RemoveAll(f.numbered(oldest)); err != nil {
		return err
	}
	for n := oldest; n > 0; n-- {
		if err := os.Rename(f.numbered(n-1), f.numbered(n)); err != nil {
			return err
		}
	}
	next, err := os.OpenFile(f.path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	full := f.out
	f.out, f.size, f.rotated = next, 0, time.Now()
	return full.Close()
}

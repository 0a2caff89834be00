// SPDX-License-Identifier: BSD-2-Clause

package probe

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"satld/internal/util/loop"
	"satld/internal/util/textfile"
)

// Limits of a status file. Rules: docs/reference/health/probes.md, "Status files".
const (
	// StatusAge is how old a status may be. It keeps an application that hangs
	// from staying healthy forever.
	StatusAge = 60 * time.Second
	// StatusAhead is how far in the future a status may be, for clocks that
	// differ a little. One far in the future would not expire in time.
	StatusAhead = 5 * time.Second

	maxStatus = 256 // bytes of the file
	maxLinks  = 40  // symbolic links in a path, as on Linux

	// A file that is written in place is briefly empty or cut short, and longer if
	// its writer waits for a processor. A malformed file is therefore read
	// again, after waits that double: 620 ms in all.
	statusReads  = 6
	statusReread = 20 * time.Millisecond
)

// The outcomes of reading a status file.
const (
	StatusHealthy    = "healthy"
	StatusUnhealthy  = "unhealthy"
	StatusStale      = "stale"
	StatusMalformed  = "malformed"
	StatusMissing    = "missing"
	StatusNotRegular = "not_regular"
	StatusFailed     = "failed" // it could not be read
)

// File reads a status file of the task. The file has two lines: the word
// healthy or unhealthy, and the Unix time in seconds at which it was written.
type File struct {
	Root string // the directory that the task sees as "/"
	Path string // as the task sees it
}

// Attempt implements Probe. It passes if the file says healthy and is fresh.
func (p *File) Attempt(ctx context.Context, o Order) Result {
	o.Started()
	r := Result{Start: time.Now(), ExitCode: 1, Phase: PhaseFile}
	rereads, cancel := context.WithTimeout(ctx, o.Timeout/2) // so that a malformed file is reported as such, not as a timeout
	defer cancel()
	outcome, problem := ReadStatus(rereads, p.Root, p.Path)
	r.End = time.Now()
	switch r.Outcome = outcome; {
	case r.End.Sub(r.Start) > o.Timeout:
		r.ExitCode, r.Outcome, r.Output = -1, "timed_out", fmt.Sprintf("Health check exceeded timeout (%v): read the status file", o.Timeout)
	case problem == "":
		r.ExitCode, r.Phase, r.Output = 0, "", "the status file says healthy"
	default:
		r.Output = "status file: " + problem
	}
	return r
}

// ReadStatus reads a status file below root and judges it by the current time.
// problem names the rule that the file breaks, and is "" if it passes. Neither
// result quotes the file, because its content may be a secret that a link
// points to.
func ReadStatus(ctx context.Context, root, name string) (outcome, problem string) {
	reread(ctx, func() bool {
		outcome, problem = readStatus(root, name, time.Now())
		return outcome == StatusMalformed
	})
	return outcome, problem
}

// reread calls read until the file is not malformed, for at most statusReads times or until ctx ends.
func reread(ctx context.Context, read func() (malformed bool)) {
	for reads, pause := 1, statusReread; read() && reads < statusReads && loop.Sleep(ctx, pause); reads++ {
		pause = loop.Double(pause, statusReread, statusReread<<statusReads)
	}
}

// readStatus reads a status file once.
func readStatus(root, name string, now time.Time) (outcome, problem string) {
	data, err := readIn(root, name, maxStatus+1)
	switch {
	case err == nil:
		return parseStatus(data, now)
	case errors.Is(err, errNotRegular):
		return StatusNotRegular, "it is not a regular file"
	case errors.Is(err, fs.ErrNotExist):
		return StatusMissing, "it does not exist"
	}
	return StatusFailed, "it cannot be read: " + reasonOf(err)
}

// parseStatus judges the content of a status file.
func parseStatus(data []byte, now time.Time) (outcome, problem string) {
	if len(data) > maxStatus {
		return StatusMalformed, fmt.Sprintf("it is longer than %d bytes", maxStatus)
	}
	text, err := textfile.Decode(data)
	if err != nil {
		return StatusMalformed, err.Error()
	}
	lines := slices.DeleteFunc(bytes.Split(text, []byte("\n")), func(line []byte) bool { return len(bytes.TrimSpace(line)) == 0 })
	if len(lines) != 2 {
		return StatusMalformed, "it does not have two lines"
	}
	state := string(bytes.TrimSpace(lines[0]))
	healthy := strings.EqualFold(state, StatusHealthy)
	if !healthy && !strings.EqualFold(state, StatusUnhealthy) {
		return StatusMalformed, "line 1 is neither healthy nor unhealthy"
	}
	seconds, err := strconv.ParseUint(string(bytes.TrimSpace(lines[1])), 10, 62)
	if err != nil {
		return StatusMalformed, "line 2 is not a Unix time in seconds"
	}
	age := now.Unix() - int64(seconds) // in seconds, which cannot overflow
	switch {
	case !healthy:
		return StatusUnhealthy, "line 1 says unhealthy"
	case age > int64(StatusAge/time.Second):
		return StatusStale, fmt.Sprintf("line 2 is older than %d s", StatusAge/time.Second)
	case -age > int64(StatusAhead/time.Second):
		return StatusStale, fmt.Sprintf("line 2 is more than %d s in the future", StatusAhead/time.Second)
	}
	return StatusHealthy, ""
}

var errNotRegular = errors.New("not a regular file")

// readIn returns up to limit bytes of a regular file below root.
func readIn(root, name string, limit int64) ([]byte, error) {
	file, err := openIn(root, name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, limit))
}

// openIn opens a regular file below root, following symbolic links as a
// process with that root would. It checks the file before and after it opens
// it, and does not block on a FIFO that takes the file's place in between.
func openIn(root, name string) (*os.File, error) {
	dir, err := os.OpenRoot(root)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	name, err = resolve(dir, name)
	if err != nil {
		return nil, err
	}
	if info, err := dir.Lstat(name); err != nil {
		return nil, err
	} else if !info.Mode().IsRegular() {
		return nil, errNotRegular
	}
	file, err := dir.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	if info, err := file.Stat(); err != nil || !info.Mode().IsRegular() {
		file.Close()
		return nil, cmp.Or(err, errNotRegular)
	}
	return file, nil
}

// resolve follows the symbolic links in name, with dir as the root. If a link
// changes after that, dir still keeps every use of the result inside.
func resolve(dir *os.Root, name string) (string, error) {
	done, links := "", 0
	rest := strings.Split(name, "/")
	for len(rest) > 0 {
		part := rest[0]
		rest = rest[1:]
		switch part {
		case "", ".":
			continue
		case "..":
			if done = path.Dir(done); done == "." {
				done = ""
			}
			continue
		}
		at := path.Join(done, part)
		info, err := dir.Lstat(at)
		if err != nil {
			return "", err
		}
		if info.Mode().Type() != fs.ModeSymlink {
			done = at
			continue
		}
		if links++; links > maxLinks {
			return "", syscall.ELOOP
		}
		target, err := dir.Readlink(at)
		if err != nil {
			return "", err
		}
		if strings.HasPrefix(target, "/") {
			done = ""
		}
		rest = append(strings.Split(target, "/"), rest...)
	}
	done = cmp.Or(done, ".")
	return done, nil
}

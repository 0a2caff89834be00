// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"errors"
	"fmt"
	"time"

	"satld/jail/internal/oci"
	"satld/jail/logfile"
)

// LogLine is one line of a container's output. Lines longer than 16 KiB come in
// parts.
type LogLine struct {
	Time    time.Time
	Stream  string // "stdout" or "stderr"
	Line    []byte // with its newline, unless Partial
	Partial bool   // the line continues in the next LogLine of the stream, or the output ends here
	Later   bool   // not the first part of the line
}

// LogQuery selects log lines. The zero value selects all of them.
type LogQuery struct {
	Log            string // Spec.Log of the container, which may have been deleted and forgotten
	Stdout, Stderr bool   // neither is both
	Since, Until   time.Time
	Tail           int  // only the last N lines; 0 and -1 are all
	Follow         bool // continue until the container has ended or ctx is done
}

// Logs implements Runtime. Lines come in the order in which they arrived. Without Follow, Logs
// returns the content of the log at the call, including an unfinished line, however fast the
// container writes. Tail counts back from the same moment. A follower that falls behind the
// rotation gets the rest of the output, and then ErrOutputLost.
func (o *output) Logs(ctx context.Context, id string, q LogQuery, each func(LogLine) error) error {
	if err := oci.CheckID(id); err != nil {
		return err
	}
	dir, err := o.dir.logDir(id, q)
	if err != nil {
		return err
	}
	var f *follower
	if q.Follow && o.dir.Exists(id) == nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		defer cancel()
		if f, err = o.follow(ctx, id, 0); err != nil {
			return fmt.Errorf("follow the log of container %s: %w", id, err)
		}
	}
	snapshot, err := logfile.TakeSnapshot(dir)
	if err != nil {
		return fmt.Errorf("read the log of container %s: %w", id, err)
	}
	defer snapshot.Close()
	skip := 0
	if q.Tail > 0 {
		total, err := q.countLines(ctx, snapshot, f != nil && !f.done)
		if err != nil {
			return fmt.Errorf("read the log of container %s: %w", id, err)
		}
		skip = max(0, total-q.Tail)
	}
	selected := logSelection{query: q, skip: skip, each: each}
	var lines logfile.Lines
	addPiece := func(p logfile.Piece) error { return lines.Add(p, selected.add) }
	skipped := false
	if f != nil {
		r := snapshot.Follower()
		defer r.Close()
		err = f.read(ctx, r, addPiece)
		skipped = r.Skipped()
	} else {
		r := snapshot.Reader()
		defer r.Close()
		err = readAvailable(ctx, r, addPiece)
	}
	if err == nil {
		err = lines.Flush(selected.add)
	}
	if err = ignorePastUntil(err); err == nil && skipped {
		return errRotated
	}
	return err
}

// errPastUntil stops reading at the first line after LogQuery.Until.
var errPastUntil = errors.New("past the end of the query")

func ignorePastUntil(err error) error {
	if errors.Is(err, errPastUntil) {
		return nil
	}
	return err
}

// countLines counts the lines of a snapshot that q selects, ignoring Tail. If the
// log will be followed, an unfinished last line does not count yet.
func (q LogQuery) countLines(ctx context.Context, snapshot *logfile.Snapshot, followed bool) (n int, err error) {
	r := snapshot.Reader()
	defer r.Close()
	var lines logfile.Lines
	count := logSelection{query: q, each: func(l LogLine) error {
		if !l.Later {
			n++
		}
		return nil
	}}
	err = readAvailable(ctx, r, func(p logfile.Piece) error { return lines.Add(p, count.add) })
	if err == nil && !followed {
		err = lines.Flush(count.add)
	}
	return n, ignorePastUntil(err)
}

// logSelection passes the lines that a query selects to each. A line is selected as a whole,
// by the time of its first part.
type logSelection struct {
	query  LogQuery
	skip   int // lines to leave out before Tail begins
	each   func(LogLine) error
	inside [3]bool // by stream: the current line is selected
}

func (s *logSelection) add(l logfile.Line) error {
	if !l.Later {
		if !s.query.Until.IsZero() && l.Time.After(s.query.Until) {
			s.inside[l.Stream] = false
			if s.inside[logfile.Stdout] || s.inside[logfile.Stderr] {
				return nil // the other stream has a selected line to finish
			}
			return errPastUntil
		}
		s.inside[l.Stream] = s.selects(l)
	}
	if !s.inside[l.Stream] {
		return nil
	}
	s.inside[l.Stream] = l.Partial
	return s.each(LogLine{Time: l.Time, Stream: l.Stream.String(), Line: l.Data, Partial: l.Partial, Later: l.Later})
}

// selects reports whether the line that begins with l is selected.
func (s *logSelection) selects(l logfile.Line) bool {
	both := !s.query.Stdout && !s.query.Stderr
	wanted := both || s.query.Stdout && l.Stream == logfile.Stdout || s.query.Stderr && l.Stream == logfile.Stderr
	if !wanted || l.Time.Before(s.query.Since) {
		return false
	}
	if s.skip > 0 {
		s.skip--
		return false
	}
	return true
}

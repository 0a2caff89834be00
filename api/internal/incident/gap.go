// SPDX-License-Identifier: BSD-2-Clause

package incident

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"satld/api/satl"
	"satld/internal/util/loop"
)

const (
	// markFile, in the state directory, was modified when this manager last had a leader. It holds the ID of that boot.
	markFile = "leader-seen"
	// markInterval is the least time between two writes of it. After a crash, a gap seems longer by the age of the mark,
	// so this is far below shortestGap.
	markInterval = 3 * time.Second
	// shortestGap leaves out an election, and a restart of satld.
	shortestGap = 15 * time.Second
)

// Gap is a time without a leader. Nothing can be stored during it, so the next leader records it.
type Gap struct {
	Since    time.Time
	Cause    string
	Rebooted string // the name of this manager, if its machine has restarted
}

// Mark knows since when a manager has had no leader, also after a power cut.
type Mark struct {
	path, boot string
	host       string
	seen       time.Time // the last time with a leader
	written    time.Time
	cause      string // why it has seen none since
	rebooted   bool
}

// ReadMark returns the mark of a manager whose cluster was created at a time. It is usable even with an error.
func ReadMark(stateDir, host, boot string, created time.Time) (*Mark, error) {
	m := &Mark{path: filepath.Join(stateDir, markFile), boot: boot, host: host}
	info, err := os.Stat(m.path)
	if errors.Is(err, fs.ErrNotExist) {
		return m, nil
	}
	if err != nil || info.ModTime().Before(created) {
		return m, err
	}
	earlier, err := os.ReadFile(m.path)
	m.seen, m.cause = info.ModTime(), "satld did not run on manager "+host+", or found too few managers"
	if len(earlier) > 0 && string(earlier) != boot {
		m.cause, m.rebooted = "the machine of manager "+host+" was off, or has restarted", true
	}
	return m, err
}

// Miss notes why there is no leader now.
func (m *Mark) Miss(why error) { m.cause = cmp.Or(m.cause, why.Error()) }

// Gap returns the gap that ends now, or the zero value.
func (m *Mark) Gap(now time.Time) Gap {
	if m.cause == "" || m.seen.IsZero() || now.Sub(m.seen) < shortestGap && !m.rebooted {
		return Gap{}
	}
	g := Gap{Since: m.seen, Cause: m.cause}
	if m.rebooted {
		g.Rebooted = m.host
	}
	return g
}

// See notes that there is a leader now, which has recorded any gap.
func (m *Mark) See(now time.Time) error {
	m.seen, m.cause, m.rebooted = now, "", false
	if now.Sub(m.written) < markInterval {
		return nil
	}
	return m.write()
}

// Close saves the mark of a daemon that ends.
func (m *Mark) Close(now time.Time) error {
	if m.written.IsZero() {
		return nil
	}
	if m.cause == "" {
		m.seen = now
	}
	return m.write()
}

// write sets the time of the file, which works on a full disk too.
func (m *Mark) write() error {
	var err error
	if m.written.IsZero() {
		err = os.WriteFile(m.path, []byte(m.boot), 0o600)
	}
	m.written = m.seen
	return errors.Join(err, os.Chtimes(m.path, m.seen, m.seen))
}

var leaderKey = key{satl.Subject{Type: satl.SubjectCluster}, topicLeader}

// recordGap adds a gap that ends now, unless it is zero.
func (j *journal) recordGap(g Gap) {
	if g == (Gap{}) {
		return
	}
	f := satl.Finding{Kind: satl.FindingLeader, Since: g.Since, Cause: g.Cause}
	for _, e := range j.entries { // another manager has led until then
		f.Since = loop.Later(f.Since, loop.Later(e.Start, e.End))
	}
	e := j.ongoing(leaderKey, f)
	e.note(f)
	e.end(j.now)
	if e.Machine = g.Rebooted; g.Rebooted != "" {
		j.ongoing(key{Node(g.Rebooted), topicDown}, f).note(satl.Finding{Cause: g.Cause}) // it was down until now
		j.recordBoot(g.Rebooted, f.Since)
	}
}

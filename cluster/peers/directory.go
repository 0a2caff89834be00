// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"satld/internal/util/loop"
)

const (
	// DirectoryWait is how long a read waits for a change.
	DirectoryWait = 20 * time.Second
	// partSize is the size in bytes at which a Part ends. It bounds the memory for each reader.
	partSize = 256 << 10
	// answerRate is how many reads a Directory answers in a second, and at once after a quiet
	// second. So a lone change is not delayed, and in a burst each answer has several.
	answerRate = 2000
	// keepRemoved is how long a removal stays in the log at least. A reader that has been away
	// for longer may have to read everything.
	keepRemoved = time.Minute
)

// Cursor says how much of a manager's directory a reader has. The zero value has nothing.
type Cursor struct {
	Boot string // the Directory's
	Seq  uint64 // of the last item that it has read
	// Base is the directory's last Seq when the reader began with nothing. Earlier removals do
	// not concern it.
	Base uint64
}

// Item is an item of a Part. Without a Value it was removed.
type Item struct {
	Key
	Value
}

// Part has the items that follow a cursor. I is Item, or its encoding.
type Part[I Item | json.RawMessage] struct {
	Next  Cursor
	Items []I `json:",omitempty"`
	// Whole means that a whole directory begins here, which replaces what the reader has.
	Whole bool `json:",omitempty"`
	// More means that other parts follow at once. Only together are they one point of the store.
	More bool `json:",omitempty"`
	// Stale means that the manager's store may miss changes.
	Stale bool `json:",omitempty"`
	// Index is the index in the raft log at which the store has last changed the directory. Releases before 0.7.0 send none.
	Index uint64 `json:",omitempty"`
}

// Encode returns a part as JSON. json.Marshal would scan the items again for each reader.
func Encode(p Part[json.RawMessage]) (json.RawMessage, error) {
	items := p.Items
	p.Items = nil
	rest, err := json.Marshal(p)
	if err != nil || len(items) == 0 {
		return rest, err
	}
	pieces := make([][]byte, len(items))
	for i, item := range items {
		pieces[i] = item
	}
	return slices.Concat([]byte(`{"Items":[`), bytes.Join(pieces, []byte(",")), []byte("],"), rest[1:]), nil
}

// ErrNoDirectory is the error of a manager that has not read its store yet.
var ErrNoDirectory = errors.New("this manager has no directory yet")

// Directory is where workers read a manager's nodes and tasks. It is a log that has only the latest
// version of each item. So it serves readers that have nothing and those that miss one change in the
// same way, and keeps no state for them.
type Directory struct {
	Boot string // unique to this directory

	mu      sync.Mutex
	items   Items // nil before the first Update
	log     []*logged
	latest  map[Key]*logged
	seq     uint64 // of the last item in the log
	dropped uint64 // Seq of the last removal that is not in the log
	tidied  int    // length of the log after the last tidy
	changed loop.Signal
	answers *rate.Limiter
}

// logged is a version of an item.
type logged struct {
	key     Key
	seq     uint64
	removed time.Time       // zero if the item exists
	encoded json.RawMessage // nil until it is first read
}

// Update applies a change, and deletes from it what makes no difference.
func (d *Directory) Update(change Items) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.items == nil {
		d.items, d.latest, d.answers = make(Items), make(map[Key]*logged), rate.NewLimiter(answerRate, answerRate)
	}
	if d.items.Apply(change); len(change) == 0 {
		return
	}
	for k, v := range change {
		d.seq++
		l := &logged{key: k, seq: d.seq}
		if v.gone() {
			l.removed = time.Now()
		}
		d.log, d.latest[k] = append(d.log, l), l
	}
	if len(d.log) > 2*d.tidied {
		d.tidy()
	}
	d.changed.Notify()
}

// tidy drops replaced versions and old removals from the log.
func (d *Directory) tidy() {
	d.log = slices.DeleteFunc(d.log, func(l *logged) bool {
		if d.latest[l.key] == l && !l.removed.IsZero() && time.Since(l.removed) > keepRemoved {
			delete(d.latest, l.key)
			d.dropped = max(d.dropped, l.seq)
		}
		return d.latest[l.key] != l
	})
	d.tidied = len(d.log)
}

// await waits until the directory has changes after a cursor, but at most for DirectoryWait.
func (d *Directory) await(ctx context.Context, c Cursor) error {
	limit := time.NewTimer(DirectoryWait)
	defer limit.Stop()
	for {
		d.mu.Lock()
		ready, changed, answers := c.Boot != d.Boot || c.Seq != d.seq, d.changed.Next(), d.answers
		d.mu.Unlock()
		if ready {
			return answers.Wait(ctx)
		}
		select {
		case <-changed:
		case <-limit.C:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// ReadAfter returns the items after a cursor as soon as there are any, or none after DirectoryWait.
func (d *Directory) ReadAfter(ctx context.Context, c Cursor) (p Part[json.RawMessage], err error) {
	d.mu.Lock()
	missing := d.items == nil
	d.mu.Unlock()
	if missing {
		return p, ErrNoDirectory
	}
	if err := d.await(ctx, c); err != nil {
		return p, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if p.Whole = c.Boot != d.Boot || c.Seq > d.seq || max(c.Seq, c.Base) < d.dropped; p.Whole {
		c = Cursor{Boot: d.Boot, Base: d.seq}
	}
	first, _ := slices.BinarySearchFunc(d.log, c.Seq+1, func(l *logged, seq uint64) int { return cmp.Compare(l.seq, seq) })
	size := 0
	for _, l := range d.log[first:] {
		if d.latest[l.key] != l || !l.removed.IsZero() && l.seq <= c.Base {
			continue
		}
		if p.More = size >= partSize; p.More {
			break
		}
		if l.encoded == nil {
			if l.encoded, err = json.Marshal(Item{l.key, d.items[l.key]}); err != nil {
				return p, fmt.Errorf("encode %s %s: %w", l.key.Kind, l.key.ID, err)
			}
		}
		p.Items, c.Seq, size = append(p.Items, l.encoded), l.seq, size+len(l.encoded)
	}
	if p.Next = c; !p.More {
		p.Next.Seq = d.seq
	}
	return p, nil
}

// LatestPage holds the newest page. It is safe for concurrent use.
type LatestPage struct {
	mu      sync.Mutex
	page    Page
	changed loop.Signal
}

// Set replaces the page.
func (l *LatestPage) Set(p Page) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.page = p
	l.changed.Notify()
}

// Get returns the page, and a channel that is closed at the next Set.
func (l *LatestPage) Get() (Page, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.page, l.changed.Next()
}

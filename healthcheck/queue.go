// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"container/heap"
	"time"
)

// queue holds items, ordered by when they are due.
type queue[T queued] struct{ byDue byDue[T] }

// queued is an item that embeds a place.
type queued interface{ placed() *place }

// place is where an item is in its queue, counted from 1. It is 0 outside of it.
type place int

func (p *place) placed() *place { return p }

// next returns when the first item is due. ok is false if the queue is empty.
func (q *queue[T]) next() (at time.Time, ok bool) {
	if len(q.byDue) == 0 {
		return at, false
	}
	return q.byDue[0].at, true
}

// takeDue removes and returns the first item, if it is due.
func (q *queue[T]) takeDue(now time.Time) (item T, ok bool) {
	if at, ok := q.next(); !ok || at.After(now) {
		return item, false
	}
	item = q.byDue[0].item
	q.remove(item)
	return item, true
}

// put adds an item, or moves it.
func (q *queue[T]) put(item T, at time.Time) {
	p := item.placed()
	if *p == 0 {
		q.byDue = append(q.byDue, entry[T]{item: item, place: p})
		*p = place(len(q.byDue))
	}
	q.byDue[*p-1].at = at
	heap.Fix(&q.byDue, int(*p-1))
}

// remove removes an item, if it is in the queue.
func (q *queue[T]) remove(item T) {
	if p := item.placed(); *p > 0 {
		heap.Remove(&q.byDue, int(*p-1))
	}
}

type entry[T any] struct {
	at    time.Time
	item  T
	place *place
}

// byDue implements heap.Interface. Entries do not pass through Push and Pop, which would allocate them.
type byDue[T any] []entry[T]

func (q byDue[T]) Len() int           { return len(q) }
func (q byDue[T]) Less(i, j int) bool { return q[i].at.Before(q[j].at) }

func (q byDue[T]) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	*q[i].place, *q[j].place = place(i+1), place(j+1)
}

func (q *byDue[T]) Push(any) { panic("use queue.put") }

func (q *byDue[T]) Pop() any {
	last := len(*q) - 1
	*(*q)[last].place, (*q)[last] = 0, entry[T]{}
	*q = (*q)[:last]
	return nil
}

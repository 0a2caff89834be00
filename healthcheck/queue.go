// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import "container/heap"

// queue holds containers, ordered by when their next probe is due.
type queue struct{ byDue byDue }

// first returns the container that is due first, nil if the queue is empty.
func (q *queue) first() *watched {
	if len(q.byDue) == 0 {
		return nil
	}
	return q.byDue[0]
}

// put adds a container, or moves it after its NextProbe has changed.
func (q *queue) put(c *watched) {
	if c.index >= 0 {
		heap.Fix(&q.byDue, c.index)
		return
	}
	heap.Push(&q.byDue, c)
}

// remove removes a container, if it is in the queue.
func (q *queue) remove(c *watched) {
	if c.index >= 0 {
		heap.Remove(&q.byDue, c.index)
	}
}

// byDue implements heap.Interface.
type byDue []*watched

func (q byDue) Len() int           { return len(q) }
func (q byDue) Less(i, j int) bool { return q[i].health.NextProbe.Before(q[j].health.NextProbe) }

func (q byDue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].index, q[j].index = i, j
}

func (q *byDue) Push(x any) {
	c := x.(*watched)
	c.index = len(*q)
	*q = append(*q, c)
}

func (q *byDue) Pop() any {
	last := len(*q) - 1
	c := (*q)[last]
	(*q)[last] = nil
	*q, c.index = (*q)[:last], -1
	return c
}

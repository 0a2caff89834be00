// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import "time"

// workerRest is how long a goroutine waits for another attempt before it ends.
const workerRest = 100 * time.Millisecond

// workers runs any number of jobs at once, and reuses their goroutines: a new one
// spends a tenth of an HTTP probe's CPU time on growing its stack.
type workers struct {
	resting chan func() // unbuffered, so that no job waits
	stopped <-chan struct{}
}

// run starts a job.
func (w workers) run(job func()) {
	select {
	case w.resting <- job:
	default:
		go w.work(job)
	}
}

func (w workers) work(job func()) {
	rest := time.NewTimer(workerRest)
	defer rest.Stop()
	for {
		job()
		rest.Reset(workerRest)
		select {
		case job = <-w.resting:
		case <-rest.C:
			return
		case <-w.stopped:
			return
		}
	}
}

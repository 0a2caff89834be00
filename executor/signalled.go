// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"syscall"
	"time"

	"satld/executor/internal/stop"
)

// asksToStop reports whether a signal has no other meaning to the container than a stop.
func (r Record) asksToStop(sig syscall.Signal) bool {
	return sig == syscall.SIGTERM || sig == r.stopSignal()
}

// mayEnd reports whether a client may send a signal to end the container. A program can give SIGINT and
// SIGQUIT another meaning: Java prints its threads on SIGQUIT.
func (r Record) mayEnd(sig syscall.Signal) bool {
	return r.asksToStop(sig) || sig == syscall.SIGINT || sig == syscall.SIGQUIT
}

// noteSignal records a signal for which mayEnd is true. A weaker one does not replace a request to stop.
func (r *Record) noteSignal(sig syscall.Signal, now time.Time) {
	if r.asksToStop(sig) || !r.asksToStop(r.Signal) {
		r.Signal, r.SignalAt = sig, now
	}
}

// endedBySignal reports whether the run that has just ended did so because of a client's signal. A process can
// survive the signal and crash later, so this is judged by the time and the code of the exit.
func (r Record) endedBySignal() bool {
	if r.Signal == 0 {
		return false
	}
	prompt := r.Finished.Sub(r.SignalAt) <= max(stop.Finite(r.grace()), DefaultGrace)
	clean := r.ExitCode == 0 || r.ExitCode == 128+int(r.Signal)
	if r.asksToStop(r.Signal) {
		return prompt || clean
	}
	return prompt && clean
}

// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"syscall"
	"time"

	"github.com/moby/sys/signal"

	"satld/executor/internal/stop"
)

// DefaultGrace is Docker's default time between stop signal and SIGKILL.
const DefaultGrace = 10 * time.Second

// asksToStop reports whether a signal has no other meaning to the container than a stop.
func (r Record) asksToStop(sig syscall.Signal) bool {
	return sig == syscall.SIGTERM || sig == r.OwnStopSignal()
}

// MayEnd reports whether a client may send a signal to end the container. A program can give SIGINT and
// SIGQUIT another meaning: Java prints its threads on SIGQUIT.
func (r Record) MayEnd(sig syscall.Signal) bool {
	return r.asksToStop(sig) || sig == syscall.SIGINT || sig == syscall.SIGQUIT
}

// NoteSignal records a signal for which MayEnd is true. A weaker one does not replace a request to stop.
func (r *Record) NoteSignal(sig syscall.Signal, now time.Time) {
	if r.asksToStop(sig) || !r.asksToStop(r.Signal) {
		r.Signal, r.SignalAt = sig, now
	}
}

// EndedBySignal reports whether the run that has just ended did so because of a client's signal. A process can
// survive the signal and crash later, so this is judged by the time and the code of the exit.
func (r Record) EndedBySignal() bool {
	if r.Signal == 0 {
		return false
	}
	prompt := r.Finished.Sub(r.SignalAt) <= max(stop.Finite(r.Grace()), DefaultGrace)
	clean := r.ExitCode == 0 || r.ExitCode == 128+int(r.Signal)
	if r.asksToStop(r.Signal) {
		return prompt || clean
	}
	return prompt && clean
}

// Grace returns the container's grace period: the time between stop signal and SIGKILL.
func (r Record) Grace() time.Duration {
	if r.Config.StopTimeout != nil {
		return time.Duration(*r.Config.StopTimeout) * time.Second
	}
	return DefaultGrace
}

// OwnStopSignal returns the container's stop signal.
func (r Record) OwnStopSignal() syscall.Signal {
	if r.Config.StopSignal != "" {
		if s, err := signal.ParseSignal(r.Config.StopSignal); err == nil {
			return s
		}
	}
	return syscall.SIGTERM
}

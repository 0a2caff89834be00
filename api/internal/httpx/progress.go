// SPDX-License-Identifier: BSD-2-Clause

package httpx

import (
	"encoding/json"
	"net/http"
	"sync"
	"time"

	"github.com/docker/docker/pkg/jsonmessage"

	"satld/internal/util/fault"
)

const (
	// progressPeriod is the minimum time between two reports about one layer.
	progressPeriod = 100 * time.Millisecond
	// progressTimeout is how long a client may take to accept a line. After that its
	// request is cancelled.
	progressTimeout = 30 * time.Second
)

// Progress reports the progress of a pull or load as Docker's stream of JSON
// messages. It is safe for concurrent use. The response starts with the first
// message; an error before it can still be an HTTP error.
type Progress struct {
	Code int // the exit code to send with an error, if not 0

	w      http.ResponseWriter
	giveUp func() // cancels the request; called when the client has disconnected

	mu      sync.Mutex
	started bool
	gone    bool
	last    map[string]lastProgress // by layer
}

// lastProgress is the last report about a layer.
type lastProgress struct {
	status string
	at     time.Time
}

// NewProgress returns a stream that calls giveUp when the client has disconnected.
func NewProgress(w http.ResponseWriter, giveUp func()) *Progress {
	return &Progress{w: w, giveUp: giveUp, last: map[string]lastProgress{}}
}

// Report is an image.Progress. It skips reports that follow another one with the
// same status within progressPeriod, but always sends the first and the last.
func (p *Progress) Report(status, id string, current, total int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m := jsonmessage.JSONMessage{Status: status, ID: id}
	if id != "" {
		now := time.Now()
		last := p.last[id]
		done := total > 0 && current >= total || total == 0
		if last.status == status && !done && now.Sub(last.at) < progressPeriod {
			return
		}
		p.last[id] = lastProgress{status, now}
		m.Progress = &jsonmessage.JSONProgress{Current: current, Total: total}
	}
	p.send(&m)
}

// Status sends a status without progress.
func (p *Progress) Status(id, text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.send(&jsonmessage.JSONMessage{ID: id, Status: text})
}

// Text sends a line that the client prints as it is.
func (p *Progress) Text(line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.send(&jsonmessage.JSONMessage{Stream: line})
}

// Aux sends a result for programs. id tells them what it is, and may be empty.
func (p *Progress) Aux(id string, result any) {
	data, err := json.Marshal(result)
	if err != nil {
		return // it has only strings and numbers
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	raw := json.RawMessage(data)
	p.send(&jsonmessage.JSONMessage{ID: id, Aux: &raw})
}

// End ends the stream. It sends err as the last line, or returns it if the response
// has not started.
func (p *Progress) End(err error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.started {
		return err
	}
	if err != nil {
		p.sendError(err)
	}
	_ = http.NewResponseController(p.w).SetWriteDeadline(time.Time{})
	return nil
}

// Fail ends the stream with an error, even if the response has not started.
func (p *Progress) Fail(err error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sendError(err)
	_ = http.NewResponseController(p.w).SetWriteDeadline(time.Time{})
	return nil
}

// sendError writes err as a message. The caller holds the lock.
func (p *Progress) sendError(err error) {
	detail := &jsonmessage.JSONError{Code: p.Code, Message: fault.Text(err)}
	p.send(&jsonmessage.JSONMessage{Error: detail, ErrorMessage: fault.Text(err)}) //nolint:staticcheck // older clients read it
}

// send writes a message. The caller holds the lock.
func (p *Progress) send(m *jsonmessage.JSONMessage) {
	if p.gone {
		return
	}
	ctl := http.NewResponseController(p.w)
	_ = ctl.SetWriteDeadline(time.Now().Add(progressTimeout)) // not every connection supports deadlines
	if !p.started {
		p.started = true
		p.w.Header().Set("Content-Type", "application/json")
		p.w.WriteHeader(http.StatusOK)
	}
	line, err := json.Marshal(m)
	if err == nil {
		_, err = p.w.Write(append(line, '\r', '\n'))
	}
	if err == nil {
		err = ctl.Flush()
	}
	if err != nil {
		p.gone = true
		p.giveUp()
	}
}

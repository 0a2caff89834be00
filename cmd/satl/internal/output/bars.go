// SPDX-License-Identifier: BSD-2-Clause

package output

import (
	"cmp"
	"fmt"
	"io"
	"sync"

	"github.com/docker/cli/cli/streams"
	"github.com/docker/docker/pkg/jsonmessage"
)

// Bars displays progress messages. Docker's display moves the cursor up to its earlier lines, so
// other text must end it. The next message then starts a new one below.
type Bars struct {
	Out *streams.Out

	mu    sync.Mutex
	pipe  *io.PipeWriter // to the display; nil without one
	ended chan struct{}
	err   error
}

// ProgressMessage is a message for bars. On a terminal it replaces the line with the same ID.
type ProgressMessage struct {
	ID       string   `json:"id"`
	Status   string   `json:"status"`
	Progress struct{} `json:"progressDetail"`
}

func (b *Bars) Write(message []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pipe == nil {
		r, w := io.Pipe()
		b.pipe, b.ended = w, make(chan struct{})
		go func() {
			defer close(b.ended)
			b.err = cmp.Or(b.err, jsonmessage.DisplayJSONMessagesToStream(r, b.Out, nil))
			r.CloseWithError(b.err)
		}()
	}
	return b.pipe.Write(message)
}

// Close waits until all messages are displayed.
func (b *Bars) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.end()
	return b.err
}

// Interrupt writes text to another stream, which may be the same terminal.
func (b *Bars) Interrupt(to io.Writer, text string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.end()
	fmt.Fprint(to, text)
}

func (b *Bars) end() {
	if b.pipe != nil {
		b.pipe.Close()
		<-b.ended
		b.pipe = nil
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package oneoff

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"sync"
)

// kind is the first byte of a frame. The length of its data follows in four bytes, big-endian.
type kind byte

// The kinds of frames. Nodes and clients of other releases use them too: see docs/reference/api.md.
const (
	kindStdin  kind = iota // to the node; without data, the input has ended
	kindStdout             // to the client
	kindStderr             // to the client
	kindExit               // to the client: an Exit, and the last frame
	kindAck                // to the client: a frame of input was consumed
	kindSignal             // to the node: the name of a signal
	kindResize             // to the node: a Size
	kindStart              // from the manager to the node, as the first frame
)

const (
	headerSize = 5
	// maxData limits the data of a frame, in bytes.
	maxData = 64 << 10
	// window is how many frames of input may be unacknowledged. The node buffers them, so it notices signals
	// and the end of the connection even if the command does not read.
	window = 32
)

// frames reads and writes the frames of a connection. Several goroutines may send.
type frames struct {
	conn    io.ReadWriter
	sending sync.Mutex
}

func (f *frames) send(k kind, data []byte) error {
	header := binary.BigEndian.AppendUint32([]byte{byte(k)}, uint32(len(data)))
	f.sending.Lock()
	defer f.sending.Unlock()
	_, err := f.conn.Write(append(header, data...))
	return err
}

func sendJSON[T Exit | Size](f *frames, k kind, value T) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return f.send(k, data)
}

func (f *frames) receive() (kind, []byte, error) {
	var header [headerSize]byte
	if _, err := io.ReadFull(f.conn, header[:]); err != nil {
		return 0, nil, err
	}
	size := binary.BigEndian.Uint32(header[1:])
	if size > maxData {
		return 0, nil, fmt.Errorf("a frame has %d bytes, more than %d", size, maxData)
	}
	data := make([]byte, size)
	_, err := io.ReadFull(f.conn, data)
	return kind(header[0]), data, err
}

// output sends what is written to it as frames of one kind.
type output struct {
	frames *frames
	kind   kind
}

func (o output) Write(p []byte) (n int, err error) {
	for data := range slices.Chunk(p, maxData) {
		if err := o.frames.send(o.kind, data); err != nil {
			return n, err
		}
		n += len(data)
	}
	return n, nil
}

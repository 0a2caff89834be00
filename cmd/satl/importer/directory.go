// SPDX-License-Identifier: BSD-2-Clause

package importer

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"
)

// findDirectories finds the volumes whose files this process can read itself. That is the only way to those of SatL.
// address is that of the source's API. A socket alone does not prove that it is on this machine: ssh can forward one.
func (s *Source) findDirectories(address string) {
	if host, err := os.Hostname(); err != nil || host != s.Info.Name || !strings.HasPrefix(address, "unix://") {
		return
	}
	s.Readable = make(map[string]bool)
	for _, v := range s.Volumes {
		_, err := os.ReadDir(v.Mountpoint)
		s.Readable[v.Name] = err == nil
	}
}

// archiveEnd is more than the end of a tar archive with its padding, in bytes.
const archiveEnd = 16 << 10

// archiveDirectory returns an archive of the files in dir. If any of them cannot be read, reading fails before the
// end of the archive.
func archiveDirectory(ctx context.Context, dir string) io.ReadCloser {
	r, w := io.Pipe()
	go func() {
		var stderr strings.Builder
		tar := exec.CommandContext(ctx, "tar", "-c", "-f", "-", "--numeric-owner", "-C", dir, ".")
		tar.Stdout, tar.Stderr, tar.WaitDelay = w, &stderr, time.Second
		tar.Env = append(os.Environ(), "LC_ALL=C")
		err := tar.Run()
		if err != nil {
			err = fmt.Errorf("%s: %w: %s", strings.Join(tar.Args, " "), err, strings.TrimSpace(stderr.String()))
		}
		w.CloseWithError(err)
	}()
	return heldEnd{bufio.NewReaderSize(r, 8*archiveEnd), r}
}

// heldEnd holds the end of an archive back until its writer has succeeded: tar(1) also ends an archive that lacks files.
type heldEnd struct {
	r *bufio.Reader
	io.Closer
}

// Read implements io.Reader.
func (h heldEnd) Read(b []byte) (int, error) {
	b = b[:min(len(b), h.r.Size()-archiveEnd)]
	if _, err := h.r.Peek(len(b) + archiveEnd); err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	return h.r.Read(b)
}

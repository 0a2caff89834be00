// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"archive/tar"
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"satld/internal/model/replica"
	"satld/internal/util/fault"
)

// The export of a volume with replica.Marks begins with a global PAX header that has them as its comment.
// tar and earlier releases skip it silently.
const (
	paxComment   = "comment"
	headerPrefix = "satl.replicas="

	tarBlock   = 512
	typeOffset = 156 // of the type in a header's block
)

// writeMarks begins an archive.
func writeMarks(w io.Writer, marks []replica.Mark) error {
	if len(marks) == 0 {
		return nil
	}
	text, err := json.Marshal(marks)
	if err != nil {
		return err
	}
	tw := tar.NewWriter(w)
	records := map[string]string{paxComment: headerPrefix + string(text)}
	if err := tw.WriteHeader(&tar.Header{Typeflag: tar.TypeXGlobalHeader, Name: "pax_global_header", PAXRecords: records}); err != nil {
		return err
	}
	return tw.Flush()
}

// readMarks returns the marks at the start of an archive, if any. The rest of the archive stays in r.
func readMarks(r *bufio.Reader) (marks []replica.Mark, _ error) {
	block, err := r.Peek(tarBlock)
	if errors.Is(err, io.EOF) {
		return nil, nil // the extraction says what is wrong with it
	}
	if err != nil || block[typeOffset] != tar.TypeXGlobalHeader {
		return nil, err
	}
	counted := &countingReader{r: r}
	header, err := tar.NewReader(counted).Next()
	if err != nil {
		return nil, err
	}
	if _, err := r.Discard(-counted.n & (tarBlock - 1)); err != nil { // the padding
		return nil, fmt.Errorf("read the first header: %w", io.ErrUnexpectedEOF)
	}
	text, isOurs := strings.CutPrefix(header.PAXRecords[paxComment], headerPrefix)
	if !isOurs {
		return nil, nil
	}
	err = json.Unmarshal([]byte(text), &marks)
	for _, m := range marks {
		err = errors.Join(err, m.Check())
	}
	if err != nil {
		return nil, fault.Invalid("the archive's record of its replicas is damaged: %v", err)
	}
	return marks, nil
}

type countingReader struct {
	r io.Reader
	n int
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.n += n
	return n, err
}

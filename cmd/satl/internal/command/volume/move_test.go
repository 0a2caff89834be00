// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A log shows every 10 seconds how much was copied.
func TestVolumeProgressInFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lines, stream := io.Pipe()
		go func() {
			for i := range 25 {
				fmt.Fprintf(stream, `{"Status":"copying","Bytes":%d}`, 1+i*1000000)
				time.Sleep(time.Second)
			}
			fmt.Fprint(stream, `{"Done":true}`)
		}()
		var out strings.Builder
		if _, err := showProgress(&out, false, lines); err != nil || out.String() != "copying\ncopying 10MB\ncopying 20MB\n" {
			t.Errorf("%q, %v", out.String(), err)
		}
	})
}

func TestVolumeProgress(t *testing.T) {
	t.Parallel()
	var terminal strings.Builder
	stream := `{"Status":"copying"}{"Bytes":2000000}{"Status":"stopping tasks"}{"Done":true}`
	if _, err := showProgress(&terminal, true, strings.NewReader(stream)); err != nil || terminal.String() != "\r\x1b[Kcopying\r\x1b[Kcopying 2MB\n\r\x1b[Kstopping tasks\n" {
		t.Errorf("on a terminal: %q, %v", terminal.String(), err)
	}
}

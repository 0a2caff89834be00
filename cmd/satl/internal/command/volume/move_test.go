// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"satld/test/terminal"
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
		if _, err := showProgress(&out, "data", "move", lines); err != nil || out.String() != "copying\ncopying 10MB\ncopying 20MB\n" {
			t.Errorf("%q, %v", out.String(), err)
		}
	})
}

func TestVolumeProgressOnATerminal(t *testing.T) {
	t.Setenv("TERM", "xterm")
	screen := terminal.Open(t, 80, 24)
	lines, stream := io.Pipe()
	ended := make(chan error)
	go func() {
		_, err := showProgress(screen.TTY, "data", "move", lines)
		ended <- err
	}()
	fmt.Fprint(stream, `{"Status":"copying"}{"Bytes":2000000}`)
	screen.Await(`\Adata  move +2MB copied; copying \([1-9]\d* s\)\n\z`)
	fmt.Fprint(stream, `{"Status":"stopping tasks"}`)
	screen.Await(`\Adata  move +2MB copied; stopping tasks \(\d+ s\)\n\z`)
	fmt.Fprint(stream, `{"Done":true}`)
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	if got, _ := screen.Wait(); got != "" {
		t.Errorf("the last screen is:\n%s", got)
	}
}

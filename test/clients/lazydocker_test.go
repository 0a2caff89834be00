// SPDX-License-Identifier: BSD-2-Clause

//go:build linux

package clients

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/creack/pty"

	"satld/test/nettest"
	"satld/test/testutil"
)

var lazydocker = flag.String("lazydocker", "https://github.com/jesseduffield/lazydocker", "`directory or URL` of lazydocker's repository")

// lazydockerCommit is the version that is tested if lazydocker is a URL.
const lazydockerCommit = "7e7aadc2071d58031bf2daafca1fbd4093efc23f"

// TestLazydocker checks that lazydocker shows how busy a container is.
func TestLazydocker(t *testing.T) {
	if !*full {
		t.Skip("SKIPPED: needs -full")
	}
	program := filepath.Join(t.TempDir(), "lazydocker")
	source, err := checkout(t, *lazydocker, lazydockerCommit)
	nettest.Must(t, err)
	build := exec.Command("go", "build", "-o", program, ".")
	build.Dir, build.Env = source, append(os.Environ(), "CGO_ENABLED=0") // its modules are in its repository
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build lazydocker: %v: %s", err, out)
	}
	runSuite(t, "lazydocker", func(t *testing.T, e *engine) outcomes {
		e.docker(t, "run", "-d", "--name", "busy", "busybox", "sh", "-c", "while :; do :; done")
		defer e.docker(t, "rm", "-f", "busy")
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		cmd := e.command(ctx, program)
		cmd.Env = append(cmd.Env, "TERM=xterm", "HOME="+e.dir)
		terminal, err := pty.StartWithSize(cmd, &pty.Winsize{Rows: 50, Cols: 200})
		nettest.Must(t, err)
		defer func() { cancel(); _ = cmd.Wait(); terminal.Close() }()
		return outcomes{"statistics": showsLoad(terminal)}
	})
}

var load = regexp.MustCompile(`[1-9]\d*\.\d\d%`)

// showsLoad waits until the screen shows a percentage that is not zero.
func showsLoad(terminal io.Reader) outcome {
	var screen testutil.Buffer
	ended := make(chan struct{})
	go func() { _, _ = io.Copy(&screen, terminal); close(ended) }()
	for start := time.Now(); !testutil.Expired(start, 30*time.Second); {
		select {
		case <-ended:
			return outcome{failed, fmt.Sprintf("lazydocker ended: %q", screen.String())}
		default:
		}
		looked := time.Now()
		if load.MatchString(screen.String()) {
			return outcome{result: passed}
		}
		testutil.Pause(looked)
	}
	text := screen.String()
	return outcome{failed, fmt.Sprintf("no container is busy: %q", text[max(0, len(text)-300):])}
}

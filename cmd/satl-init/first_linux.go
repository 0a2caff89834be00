// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"os"
	"os/signal"
	"syscall"
)

// firstProcess is `satl-init -- COMMAND`. It runs the command, forwards signals to it,
// reaps orphans, and returns the command's exit code.
func firstProcess(argv []string) int {
	signals := make(chan os.Signal, 64)
	signal.Notify(signals)
	path, err := lookPath(argv[0], os.Environ(), workingDir())
	if err != nil {
		os.Stderr.WriteString("satl-init: " + err.Error() + "\n")
		if errors.Is(err, errDirectory) || errors.Is(err, errPermission) {
			return 126
		}
		return 127
	}
	// In this process's group, the command would get Ctrl-C twice: from the terminal, and forwarded.
	pid, err := syscall.ForkExec(path, argv, &syscall.ProcAttr{
		Env: os.Environ(), Files: []uintptr{0, 1, 2}, Sys: &syscall.SysProcAttr{Setsid: !terminal(), Foreground: terminal()},
	})
	if err != nil {
		os.Stderr.WriteString("satl-init: exec: \"" + argv[0] + "\": " + err.Error() + "\n")
		return 126
	}
	for sig := range signals {
		s, _ := sig.(syscall.Signal)
		switch s {
		case syscall.SIGCHLD:
			for {
				var ws syscall.WaitStatus
				got, err := syscall.Wait4(-1, &ws, syscall.WNOHANG|syscall.WUNTRACED, nil)
				if err != nil || got <= 0 {
					break
				}
				if got != pid {
					continue
				}
				if ws.StopSignal() == syscall.SIGTSTP { // no shell would resume it after Ctrl-Z
					syscall.Kill(-pid, syscall.SIGCONT)
				}
				if ws.Signaled() {
					return 128 + int(ws.Signal())
				}
				if ws.Exited() {
					return ws.ExitStatus()
				}
			}
		case syscall.SIGURG, syscall.SIGPIPE: // SIGURG is the Go runtime's
		default:
			syscall.Kill(pid, s)
		}
	}
	return 1
}

func workingDir() string {
	dir, err := os.Getwd()
	if err != nil {
		return "/"
	}
	return dir
}

// terminal reports whether stdin is a terminal: the command then stays in its session.
func terminal() bool {
	st, err := os.Stdin.Stat()
	return err == nil && st.Mode()&os.ModeCharDevice != 0 && st.Mode()&os.ModeDevice != 0 && !isNull(st)
}

func isNull(st os.FileInfo) bool {
	sys, ok := st.Sys().(*syscall.Stat_t)
	return ok && sys.Rdev == 0x103 // major 1, minor 3 (null(4))
}

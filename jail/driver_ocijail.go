// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	specs "github.com/opencontainers/runtime-spec/specs-go"

	"satld/internal/fault"
	"satld/jail/shim"
)

// ocijail is the driver for ocijail 0.6. It reports errors on stderr, which for create and
// exec is that of the command.
type ocijail struct {
	path string // of the binary
	root string // ocijail's own state
}

func (o ocijail) base() []string {
	return []string{o.path, "--root", o.root, "--log-format", "json"}
}

func (o ocijail) create(id, bundle, pidFile, _ string, console bool) []string {
	argv := append(o.base(), "create", "-b", bundle, "--pid-file", pidFile)
	if console {
		argv = append(argv, "--console-socket", shim.ConsoleArg)
	}
	return append(argv, id)
}

func (o ocijail) start(id string) shim.StartRequest {
	return shim.StartRequest{Argv: append(o.base(), "start", id)}
}

// remove does not pass --force. With that option ocijail kills the pid of the first process,
// which another process may have by now.
func (o ocijail) remove(id string) []string { return append(o.base(), "delete", id) }

// exec returns a command whose process becomes the started one, unless detach is set.
func (o ocijail) exec(id, processFile, pidFile, _, console string, detach bool) []string {
	argv := append(o.base(), "exec", id, "--process", processFile)
	if detach {
		argv = append(argv, "--pid-file", pidFile, "-d")
	}
	if console != "" {
		argv = append(argv, "-t", "--console-socket", console)
	}
	return argv
}

func (o ocijail) pause(string) []string { return nil }

func (o ocijail) processFor(container *specs.Process, spec ExecSpec, who *identity) (*specs.Process, error) {
	if spec.Privileged {
		return nil, fault.NotSupported("privileged exec is not supported for jails")
	}
	p := execProcess(container, spec, who)
	return &p, nil
}

// failure distinguishes ocijail's own errors, which are JSON, from the plain text of
// the forked process that could not become the command.
func (o ocijail) failure(message []byte) error {
	if text, ok := jsonMessage(message); ok {
		return &StartError{ExitCode: 128, Text: text}
	}
	return startError(runtimeMessage(message))
}

func (o ocijail) failsOnStderr() bool { return true }

// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// A runner runs steps, and merges their events line by line.
type runner struct {
	logs string
	mu   sync.Mutex // for out
	out  io.Writer
}

// runTier runs all steps, also after a failure.
func (r *runner) runTier(lanes []lane) error {
	tests, err := allTests()
	if err != nil {
		return err
	}
	errs := make([]error, len(lanes))
	var wg sync.WaitGroup
	for i, steps := range lanes {
		wg.Go(func() {
			for _, s := range steps {
				errs[i] = errors.Join(errs[i], r.runStep(s, tests))
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

func (r *runner) runStep(s *step, tests []test) error {
	packages := packagesOf(s, tests)
	if len(packages) == 0 {
		return nil
	}
	cmd, err := r.command(s, packages)
	if err != nil {
		return err
	}
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start step %s: %w", s.name, err)
	}
	if err := errors.Join(r.copyEvents(events, s.suffix), events.Close(), cmd.Wait()); err != nil {
		return fmt.Errorf("step %s: %w", s.name, err)
	}
	return nil
}

// packagesOf returns the packages that have a test in the step. Others would be linked for nothing.
func packagesOf(s *step, tests []test) []string {
	packages := slices.Clone(s.whole)
	for _, t := range tests {
		if stepOf(t) == s {
			packages = append(packages, "./"+t.pkg)
		}
	}
	return slices.Compact(packages)
}

// command returns a step's go command. It has no flag for the compiler, so it shares the cache with make build.
func (r *runner) command(s *step, packages []string) (*exec.Cmd, error) {
	timeout := "30m"
	niceness, wrapper := "0", "env -u GOGC "+s.env
	switch {
	case s.priority == low:
		niceness = "19"
		timeout = "60m" // it gets little CPU time until the other steps have ended
	case s.priority == lowBuild && canRaisePriority():
		niceness, wrapper = "19", "nice -n -19 "+wrapper
	}
	if s.whole == nil {
		self, err := os.Executable()
		if err != nil {
			return nil, err
		}
		wrapper += " '" + self + "' -exec " + s.name
	}
	// make vet runs vet. Binaries without symbols link faster, and the Go tools are faster with fewer collections.
	args := []string{
		"-n", niceness, "go", "test", "-json", "-exec", wrapper, "-vet=off", "-ldflags", "-s -w",
		"-count=1", "-timeout", timeout, "-artifacts", "-outputdir", r.logs,
	}
	cmd := exec.Command("nice", slices.Concat(args, strings.Fields(s.flags), packages)...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "GOGC=400"), os.Stderr
	return cmd, nil
}

// canRaisePriority reports whether a process of the lowest priority can return to that of this one.
func canRaisePriority() bool {
	return exec.Command("sh", "-c", `[ "$(nice -n 19 nice -n -19 nice)" = "$(nice)" ]`).Run() == nil
}

var packageField = regexp.MustCompile(`"Package":"[^"]*`)

func (r *runner) copyEvents(events io.Reader, suffix string) error {
	lines := bufio.NewScanner(events)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		line := lines.Text()
		if strings.Contains(line, `"Action":"artifacts"`) {
			continue // gotestsum takes it for the end of a test, and would not show why that failed
		}
		r.mu.Lock()
		_, err := fmt.Fprintln(r.out, packageField.ReplaceAllString(line, "${0}"+suffix))
		r.mu.Unlock()
		if err != nil {
			return err
		}
	}
	return lines.Err()
}

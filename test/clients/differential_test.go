// SPDX-License-Identifier: BSD-2-Clause

//go:build linux

package clients

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/docker/client"

	"satld/test/clients/internal/sequence"
	"satld/test/nettest"
)

var (
	firstSeed     = flag.Uint64("seed", 1, "the first `seed` of TestDifferential")
	sequenceCount = flag.Uint64("sequences", 6, "the `number` of sequences that TestDifferential generates")
	shortenFor    = flag.Duration("shorten", 5*time.Minute, "how long TestDifferential may shorten each failing sequence")
	stepFiles     = flag.String("steps", "testdata/sequences/*.steps", "`pattern` of the files that TestRecordedSequences plays")
	recordSteps   = flag.Bool("record", false, "play the files of -steps with Docker first, and write its facts into them")
)

// TestDifferential plays generated sequences with Docker Compose on dockerd, and expects the same of satl compose.
func TestDifferential(t *testing.T) {
	if !slices.Contains(engineNames(), "dockerd") {
		t.Skip("SKIPPED: make clients compares new sequences with dockerd")
	}
	docker, satl := startSide(t, "dockerd", "Docker"), startSatlSides(t)
	// Sequences mostly wait, so more of them run at once than -parallel allows. dockerd has subnets for 30.
	turns := make(chan struct{}, min(5*runtime.NumCPU(), 25))
	var all sync.WaitGroup
	for seed := *firstSeed; seed < *firstSeed+*sequenceCount; seed++ {
		turns <- struct{}{}
		all.Go(func() {
			defer func() { <-turns }()
			t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) { playSeed(t, docker, satl, seed) })
		})
	}
	all.Wait()
}

// playSeed plays a seed on all sides, and shortens its first failure.
func playSeed(t *testing.T, docker *side, satl []*side, seed uint64) {
	steps := sequence.Generate(seed)
	if err := docker.play(t.Context(), steps); err != nil {
		t.Fatalf("Docker: %v", err)
	}
	for i, err := range playOnAll(t, satl, steps) {
		if failure, ok := errors.AsType[*stepError](err); ok {
			shortest := shorten(t.Context(), docker, satl[i], failure)
			file := filepath.Join(t.ArtifactDir(), "shortest.steps")
			nettest.Must(t, os.WriteFile(file, []byte(shortest.steps.String()), 0o600))
			t.Fatalf("the shortest sequence that fails is in %s:\n%s", file, shortest.steps.WithoutFacts())
		}
	}
	if !t.Failed() {
		t.Log("no fault") // go test prints the results only after the last seed
	}
}

// TestRecordedSequences compares satl compose with the facts that were recorded with Docker.
func TestRecordedSequences(t *testing.T) {
	files, err := filepath.Glob(*stepFiles)
	if len(files) == 0 {
		t.Fatalf("no file matches %s (error: %v)", *stepFiles, err)
	}
	t.Parallel()
	satl := startSatlSides(t)
	var docker *side
	if *recordSteps {
		docker = startSide(t, "dockerd", "Docker")
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".steps"), func(t *testing.T) {
			t.Parallel()
			text, err := os.ReadFile(file)
			nettest.Must(t, err)
			steps, err := sequence.Parse(string(text))
			nettest.Must(t, err)
			if docker != nil {
				nettest.Must(t, docker.play(t.Context(), steps))
				nettest.Must(t, os.WriteFile(file, []byte(steps.String()), 0o600))
			}
			playOnAll(t, satl, steps)
		})
	}
}

func startSide(t *testing.T, engine, title string) *side {
	t.Helper()
	e := startEngineInMemory(t, engine)
	api, err := client.NewClientWithOpts(client.WithHost("unix://"+e.sock), client.WithAPIVersionNegotiation())
	nettest.Must(t, err)
	t.Cleanup(func() { _ = api.Close() })
	// Otherwise a sequence would depend on what others have pulled.
	for _, tag := range sequence.Images {
		e.docker(t, "pull", "witness:"+tag)
	}
	return &side{e, title, api}
}

// startSatlSides starts satld with its defaults, and without them.
func startSatlSides(t *testing.T) []*side {
	t.Helper()
	defaults, none := startSide(t, "satld", "with the defaults"), startSide(t, "satld", "with the preset none")
	_, err := none.try("satl", "swarm", "update", "--preset", "none")
	nettest.Must(t, err)
	return []*side{defaults, none}
}

// playOnAll plays steps that have Docker's facts on all sides at once. It reports and returns the error of each.
func playOnAll(t *testing.T, sides []*side, steps sequence.Sequence) []error {
	errs := make([]error, len(sides))
	var all sync.WaitGroup
	for i, s := range sides {
		all.Go(func() {
			if errs[i] = s.play(t.Context(), steps); errs[i] != nil {
				t.Errorf("%s: %v", s.title, errs[i])
			}
		})
	}
	all.Wait()
	return errs
}

// shorten returns the same failure in as few steps as it finds in the time of -shorten.
func shorten(ctx context.Context, docker, satl *side, failure *stepError) *stepError {
	begun := time.Now()
	sequence.Shorten(failure.steps, func(steps sequence.Sequence) bool {
		if time.Since(begun) >= *shortenFor || docker.play(ctx, steps) != nil {
			return false
		}
		again, ok := errors.AsType[*stepError](satl.play(ctx, steps))
		if !ok || len(again.steps) != len(steps) || again.symptom() != failure.symptom() {
			return false
		}
		failure = again
		return true
	})
	return failure
}

// symptom returns the first fact that differs, or the zero key if the step could not be observed.
func (e *stepError) symptom() sequence.Key {
	if len(e.differences) == 0 {
		return sequence.Key{}
	}
	return e.differences[0].Key
}

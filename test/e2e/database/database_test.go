// SPDX-License-Identifier: BSD-2-Clause

package database

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

var (
	seedFlag  = flag.Uint64("seed", 0, "seed of the steps; 0 takes RAPID_SEED, or draws one")
	stepsFlag = flag.Int("steps", 0, "number of steps for each storage; 0 ends when every kind of step has run")
	kindsFlag = flag.String("kinds", ".", "regular expression that selects the kinds of steps")
)

// A storage is a place for the database's files.
type storage struct {
	name   string
	source string // of the mount in the Compose file; "" leaves it to the image's VOLUME
}

const directory = "./data"

var storages = []storage{{"named-volume", "data"}, {"directory", directory}, {"image-volume", ""}}

func TestDatabaseKeepsItsRows(t *testing.T) {
	harness.Parallel(t)
	harness.RequireTools(t)
	selected, err := regexp.Compile(*kindsFlag)
	if err != nil {
		t.Fatalf("-kinds: %v", err)
	}
	seed := *seedFlag
	if seed == 0 {
		seed = testutil.Seed(t)
	}
	images := writeImages(t)
	for i, st := range storages {
		t.Run(st.name, func(t *testing.T) {
			harness.Parallel(t)
			where := onOnlyNode
			if harness.OnLinux(t, "a second node with its own disk needs a mount namespace") {
				where = []layout{onManager, onWorker}[(seed+uint64(i))%2] // each run has both
			}
			kinds := slices.DeleteFunc(slices.Clone(allSteps), func(s *step) bool {
				losesStorage := s.removesService && st.source == ""
				lacksNode := s.needsWorker && where == onOnlyNode
				lacksVolume := s.needsVolume && st.source == directory
				return losesStorage || lacksNode || lacksVolume || !selected.MatchString(s.name)
			})
			if len(kinds) == 0 {
				t.Skip("-kinds selects no step for this storage")
			}
			steps := schedule(rand.New(rand.NewPCG(seed, uint64(i))), kinds, *stepsFlag)

			var taken []string
			defer func() {
				if t.Failed() {
					t.Logf("steps: %v\nrepeat with: go test ./test/e2e/database -timeout 0 -run %s -seed %d -steps %d -kinds '%s'",
						taken, t.Name(), seed, len(taken), selected)
				}
			}()
			p := startProject(t, images, st, where)
			for _, s := range steps {
				taken = append(taken, s.name)
				begun := time.Now()
				s.take(p)
				p.check(fmt.Sprintf("step %d, %s (%.1f s)", len(taken), s.name, time.Since(begun).Seconds()))
			}
		})
	}
}

// schedule returns n steps: first every kind in a random order, then random ones by their weights.
// If n is 0, it returns the first part. A longer schedule begins with the shorter ones of its seed.
func schedule(random *rand.Rand, kinds []*step, n int) []*step {
	var steps, weighted []*step
	var lastDeploy *step
	add := func(s *step) {
		if s.undoes != nil && s.undoes != lastDeploy {
			steps = append(steps, s.undoes)
		}
		steps = append(steps, s)
		if s.deploys {
			lastDeploy = s
		}
	}
	for _, i := range random.Perm(len(kinds)) {
		add(kinds[i])
		weighted = append(weighted, slices.Repeat(kinds[i:i+1], kinds[i].weight)...)
	}
	if n == 0 {
		return steps
	}
	for len(steps) < n {
		add(weighted[random.IntN(len(weighted))])
	}
	return steps[:n]
}

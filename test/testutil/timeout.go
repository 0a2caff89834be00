// SPDX-License-Identifier: BSD-2-Clause

package testutil

import (
	"cmp"
	"fmt"
	"log"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"
)

// maxFactor limits the factor of Scaled, so that a hanging test still ends well
// before the timeout of its package.
const maxFactor = 8

// slowdownEnv names the environment variable that says how many times slower than usual the machine is.
const slowdownEnv = "SATL_TEST_SLOWDOWN"

var slowdown = func() float64 {
	n, err := parseSlowdown(os.Getenv(slowdownEnv))
	if err != nil {
		log.Fatal(err)
	}
	return n
}()

func parseSlowdown(text string) (float64, error) {
	n, err := strconv.ParseFloat(cmp.Or(text, "1"), 64)
	if inRange := n >= 1 && n <= 100; err != nil || !inRange {
		return 0, fmt.Errorf("%s must be a number from 1 to 100, not %q", slowdownEnv, text)
	}
	return n, nil
}

// Stretched returns d multiplied by SATL_TEST_SLOWDOWN, for a deadline that does not depend on the load.
func Stretched(d time.Duration) time.Duration { return time.Duration(float64(d) * slowdown) }

// Scaled returns Stretched(d), extended on a busy Linux machine: it is multiplied by the number
// of runnable tasks per processor, now or on average over the last minute,
// whichever is greater.
//
// Deadlines in tests only tell a hang from a slow answer. They do not measure
// anything.
func Scaled(d time.Duration) time.Duration {
	d = Stretched(d)
	data, err := os.ReadFile("/proc/loadavg")
	if err != nil { // not Linux
		return d
	}
	return time.Duration(float64(d) * factor(string(data), runtime.NumCPU()))
}

// Expired reports whether a wait for d that started at begun is over.
func Expired(begun time.Time, d time.Duration) bool {
	waited := time.Since(begun)
	return waited > d && waited > Scaled(d)
}

// Pause sleeps between two checks of a condition, the last of which began at
// looked. It sleeps four times as long as that check took, but between 20 ms
// and 500 ms (both stretched), to leave the processors to the code under test.
func Pause(looked time.Time) {
	time.Sleep(min(max(4*time.Since(looked), Stretched(20*time.Millisecond)), Stretched(500*time.Millisecond)))
}

// factor parses /proc/loadavg: three load averages, runnable/total tasks, and a
// process ID (proc_loadavg(5)).
func factor(loadavg string, processors int) float64 {
	f := strings.Fields(loadavg)
	if len(f) < 4 {
		return 1
	}
	mean, _ := strconv.ParseFloat(f[0], 64)
	now, _, _ := strings.Cut(f[3], "/")
	runnable, _ := strconv.ParseFloat(now, 64)
	return min(max(1, max(mean, runnable)/float64(processors)), maxFactor)
}

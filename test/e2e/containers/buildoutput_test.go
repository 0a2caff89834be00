// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"path/filepath"
	"strings"
	"testing"

	"satld/test/e2e/internal/harness"
)

// Clients without BuildKit parse the output of Docker's classic builder.
func TestClassicBuildOutput(t *testing.T) {
	harness.Parallel(t)
	d, dir := harness.Loaded(t), t.TempDir()
	file := filepath.Join(dir, "Dockerfile")
	expect := func(want string, args ...string) {
		t.Helper()
		if out := d.Docker(append([]string{"build", dir}, args...)...); !strings.Contains(out, want+"Successfully built ") {
			t.Errorf("build %v printed\n%s\nwant\n%s", args, out, want)
		}
	}
	harness.WriteFile(t, file, `# syntax=docker/dockerfile:1
ARG TAG=1
FROM app:$TAG AS base
ENV A=b
RUN printf \
out
FROM app:2 AS unused
RUN false
FROM base
RUN echo err >&2
ONBUILD RUN echo triggered
`)
	const (
		cached = " ---> Using cache\n"
		begin  = "Step 1/9 : ARG TAG=1\nStep 2/9 : FROM app:$TAG AS base\nStep 3/9 : ENV A=b\n"
		first  = "Step 4/9 : RUN printf out\n"
		second = "Step 7/9 : FROM base\nStep 8/9 : RUN echo err >&2\n"
		end    = "Step 9/9 : ONBUILD RUN echo triggered\n"
		red    = "\x1b[91merr\n\x1b[0m"
	)
	expect(begin+first+"out\n", "--target", "base")
	expect(begin+cached+first+cached+second+red+end, "-t", "localhost:1/made")
	expect(begin+cached+first+cached+second+cached+end, "--cache-from", "localhost:1/made")
	expect(begin+first+"out\n"+second+red+end, "--cache-from", "localhost:1/missing")

	harness.WriteFile(t, file, "FROM localhost:1/made\nUSER web\n")
	expect("Step 1/2 : FROM localhost:1/made\nStep 1/2 : ONBUILD RUN echo triggered\ntriggered\nStep 2/2 : USER web\n")

	harness.WriteFile(t, file, "FROM app:1\nRUN exit 3\n")
	d.Refused("The command '/bin/sh -c exit 3' returned a non-zero code: 3", "build", dir)

	for _, invalid := range []string{"", "FROM app:1\nRNU true\n"} {
		harness.WriteFile(t, file, invalid)
		d.Refused("Error response from daemon", "build", dir) // an HTTP status, not a message in the stream
	}
	d.Refused(">>> RNU true", "build", dir)
}

// SPDX-License-Identifier: BSD-2-Clause

package testutil

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// Build builds main packages and returns their directory. All test processes of a tree share it, so
// a program is linked again only after a change.
func Build(packages ...string) (dir string, err error) { return build("", "", packages) }

// BuildForFake is like Build, for programs that run their FreeBSD code with test/fakefreebsd.
func BuildForFake(packages ...string) (dir string, err error) {
	return build("fakefreebsd", "-X satld/internal/host/platform.OS=freebsd", packages)
}

func build(tag, ldflags string, packages []string) (dir string, err error) {
	mod, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("find the module: %w", err)
	}
	dir = filepath.Join(filepath.Dir(strings.TrimSpace(string(mod))), "bin", "programs", tag)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	lock, err := os.Open(dir)
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", fmt.Errorf("lock %s: %w", dir, err)
	}
	cmd := exec.Command("go", append([]string{"build", "-buildvcs=false", "-tags=" + tag, "-ldflags=-s -w " + ldflags, "-o", dir + "/"}, packages...)...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w\n%s", packages, err, out)
	}
	return dir, nil
}

// ProgramsEnv names the environment variable with a directory of prebuilt programs for Programs.
const ProgramsEnv = "SATL_E2E_BIN"

// Programs returns a directory with satld, satl, satl-init and testapp.
func Programs() (dir string, err error) {
	if dir := os.Getenv(ProgramsEnv); dir != "" {
		return dir, nil
	}
	return Build("satld/cmd/satld", "satld/cmd/satl", "satld/cmd/satl-init", "satld/test/e2e/testapp")
}

// SetParallel changes the default of -parallel, for tests that mostly wait. TestMain calls it
// before the flags are parsed.
func SetParallel(n int) {
	if err := flag.Set("test.parallel", strconv.Itoa(n)); err != nil {
		panic(err) // not a test binary
	}
}

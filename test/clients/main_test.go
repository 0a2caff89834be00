// SPDX-License-Identifier: BSD-2-Clause

//go:build linux

package clients

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sys/unix"

	"satld/test/nettest"
	"satld/test/testutil"
)

var (
	enginesFlag = flag.String("engines", "satld", "`names` of the engines to test: satld, dockerd or both, separated by commas")
	full        = flag.Bool("full", false, "also run the test suites of Docker's client libraries")
)

// scratch is a directory for all tests, which holds the programs in bin, and the
// registry's certificate.
var scratch string

// theImages are the images by name and tag.
var theImages map[string]v1.Image

// theRegistry serves the images to all engines.
var theRegistry http.Handler

// skipReason says why this machine cannot run the tests; it is empty if it can.
var skipReason string

func TestMain(m *testing.M) {
	testutil.SetParallel(6)
	flag.Parse()
	if reason := unsupported(); reason != "" {
		os.Exit(skipAll(m, reason))
	}
	os.Exit(testMain(m))
}

// skipAll runs the tests that need no engine, and says why the others are skipped. With -full it fails.
func skipAll(m *testing.M, reason string) int {
	if *full {
		fmt.Fprintln(os.Stderr, "clients: cannot run:", reason)
		return 1
	}
	skipReason = reason
	fmt.Fprintf(os.Stderr, "\n*** clients: SKIPPED: %s ***\n\n", reason)
	return m.Run()
}

// testMain builds the programs, and runs the tests in their own network and mount
// namespace. Everything that they start or create is gone afterwards; see contain.
func testMain(m *testing.M) int {
	if scratch = os.Getenv(scratchEnv); scratch == "" {
		code, err := contain(build)
		if errors.Is(err, unix.EPERM) {
			return skipAll(m, "not allowed to create namespaces")
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, "clients:", err)
			return 1
		}
		return code
	}
	if !nettest.Inside() {
		if err := unix.Mount("proc", "/proc", "proc", 0, ""); err != nil {
			return skipAll(m, "cannot mount /proc: "+err.Error())
		}
	}
	return nettest.Run(func() int {
		if !nettest.Inside() {
			return skipAll(m, "cannot create a network namespace")
		}
		if err := prepare(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		defer printSummary()
		return m.Run()
	})
}

// scratchEnv passes scratch on to the process in the namespaces.
const scratchEnv = "SATL_CLIENTS_SCRATCH"

func unsupported() string {
	if testing.Short() {
		return "these tests take longer than -short allows"
	}
	if !testutil.Privileged() {
		return "must be root"
	}
	var missing []string
	for _, tool := range append([]string{"runc", "nft", "docker", "ip", "busybox"}, engineNames()...) {
		if _, err := exec.LookPath(tool); err != nil && tool != "satld" {
			missing = append(missing, tool)
		}
	}
	if len(missing) > 0 {
		return "not installed: " + strings.Join(missing, ", ") + " (scripts/debian-setup installs them, and scripts/dockerd unpacks dockerd)"
	}
	return ""
}

func engineNames() []string { return strings.Split(*enginesFlag, ",") }

// build compiles the programs, and finds Compose, outside of the namespaces.
func build(ctx context.Context) error {
	programs := filepath.Join(scratch, "bin")
	product, err := testutil.Programs()
	if err != nil {
		return err
	}
	standin, err := testutil.Build("satld/test/clients/standin", "satld/test/clients/internal/witness")
	if err != nil {
		return err
	}
	err = os.Mkdir(programs, 0o755)
	for name, dir := range map[string]string{"satld": product, "satl": product, "satl-init": product, "standin": standin, "witness": standin} {
		err = cmp.Or(err, os.Symlink(filepath.Join(dir, name), filepath.Join(programs, name)))
	}
	if err != nil {
		return err
	}
	if selected("TestCompose") || selected("TestComposeMove") || *recordSteps || slices.Contains(engineNames(), "dockerd") {
		findCompose(ctx, programs)
	}
	return nil
}

// selected reports whether -run selects a test.
func selected(test string) bool {
	pattern, _, _ := strings.Cut(flag.Lookup("test.run").Value.String(), "/")
	matches, err := regexp.MatchString(pattern, test)
	return matches && err == nil
}

// findCompose links Docker Compose into the programs' directory. It may have to be installed or
// built, for which it has half of the time limit. Without it, TestCompose is skipped.
func findCompose(ctx context.Context, programs string) {
	limit := timeLimit() / 2 // 0 also means no limit to timeout(1)
	find := exec.CommandContext(ctx, "timeout", "--kill-after=10", fmt.Sprint(limit.Seconds()), "../../scripts/compose")
	find.Cancel = func() error { return find.Process.Signal(syscall.SIGTERM) } // which it passes on
	find.Stderr = os.Stderr
	path, err := find.Output()
	if err == nil {
		err = os.Symlink(strings.TrimSpace(string(path)), filepath.Join(programs, "docker-compose"))
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "\n*** clients: Docker Compose can be neither found nor installed: %v; set COMPOSE to its path ***\n\n", err)
	}
}

// prepare makes the registry's name known, and names all others unknown.
func prepare() error {
	var err error
	if theImages, err = images(filepath.Join(scratch, "bin")); err != nil {
		return err
	}
	if theRegistry, err = newRegistry(theImages); err != nil {
		return err
	}
	// As on most machines, containers can share mounts with the host.
	if err := unix.Mount("", "/", "", unix.MS_SHARED|unix.MS_REC, ""); err != nil {
		return err
	}
	for file, content := range map[string]string{
		"hosts":       "127.0.0.1 localhost " + strings.Join(hub, " ") + "\n",
		"resolv.conf": "nameserver " + uplink + "\n",
	} {
		path := filepath.Join(scratch, file)
		if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
			return err
		}
		if err := unix.Mount(path, "/etc/"+file, "", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("mount /etc/%s: %w", file, err)
		}
	}
	return nil
}

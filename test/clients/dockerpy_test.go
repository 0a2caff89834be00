// SPDX-License-Identifier: BSD-2-Clause

//go:build linux

package clients

import (
	"context"
	"encoding/xml"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/nettest"
)

var dockerPy = flag.String("docker-py", "https://github.com/docker/docker-py", "`directory or URL` of docker-py's repository")

// dockerPyCommit is the version that is tested if dockerPy is a URL.
const dockerPyCommit = "afc6d1ee308e78b908b96a94298c37fa8c465588"

// TestDockerPy runs docker-py's integration tests.
func TestDockerPy(t *testing.T) {
	if !*full {
		t.Skip("SKIPPED: needs -full")
	}
	python, err := findPython()
	nettest.Must(t, err)
	source, err := checkout(t, *dockerPy, dockerPyCommit)
	nettest.Must(t, err)
	runSuite(t, "docker-py", func(t *testing.T, e *engine) outcomes {
		for _, image := range []string{"alpine:3.10", "alpine", "busybox"} {
			e.docker(t, "pull", "-q", image)
		}
		// A copy, because the tests write to their directory.
		dir, report := filepath.Join(e.dir, "docker-py"), filepath.Join(e.dir, "report.xml")
		nettest.Must(t, os.CopyFS(dir, os.DirFS(source)))
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		cmd := e.command(ctx, python, "-m", "pytest", "-p", "no:cacheprovider", "--timeout", "120", "--junitxml", report, "tests/integration",
			"--ignore", "tests/integration/credentials", // these use no engine
			// The tests leave connections open, and it depends on the garbage collector which of
			// them fails for it.
			"-W", "ignore::pytest.PytestUnraisableExceptionWarning")
		cmd.Dir = dir
		// The newest API version that Debian's dockerd supports.
		cmd.Env = append(cmd.Env, "DOCKER_TEST_API_VERSION=1.41", "PYTHONPATH="+dir, "PYTHONDONTWRITEBYTECODE=1")
		out, err := cmd.CombinedOutput()
		keep(t, e.name+"-docker-py.log", out)
		if err != nil && cmd.ProcessState.ExitCode() != 1 { // 1 means that all tests have run, and some failed
			t.Fatalf("the tests did not finish: %v\n%s", err, out)
		}
		data, err := os.ReadFile(report)
		nettest.Must(t, err)
		results, err := parseJUnit(data)
		nettest.Must(t, err)
		return results
	})
}

// findPython returns a Python that has what the tests need.
func findPython() (string, error) {
	const modules = "pytest, pytest_timeout, requests, urllib3, paramiko, websocket"
	for _, name := range []string{"python3", "/usr/bin/python3"} {
		if exec.Command(name, "-c", "import "+modules).Run() == nil {
			return name, nil
		}
	}
	return "", fmt.Errorf("no Python with %s (Debian: apt-get install python3-pytest-timeout python3-requests python3-paramiko python3-websocket)", modules)
}

// checkout returns the directory of a repository, which it clones if from is a
// URL.
func checkout(t *testing.T, from, commit string) (string, error) {
	t.Helper()
	if !strings.Contains(from, "://") {
		_, err := os.Stat(from)
		return from, err
	}
	dir := t.TempDir()
	for _, args := range []string{"init -q", "fetch -q --depth 1 " + from + " " + commit, "checkout -q FETCH_HEAD"} {
		cmd := append(nettest.Outside(), append([]string{"git", "-C", dir}, strings.Fields(args)...)...)
		if out, err := exec.Command(cmd[0], cmd[1:]...).CombinedOutput(); err != nil {
			return "", fmt.Errorf("git %s: %w: %s", args, err, out)
		}
	}
	return dir, nil
}

// parseJUnit reads pytest's report. A test that fails has one line per cause,
// which pytest begins with E; the last one is the reason.
func parseJUnit(data []byte) (outcomes, error) {
	type message struct {
		Message string `xml:"message,attr"`
		Text    string `xml:",chardata"`
	}
	var report struct {
		Cases []struct {
			Class   string    `xml:"classname,attr"`
			Name    string    `xml:"name,attr"`
			Failure []message `xml:"failure"`
			Error   []message `xml:"error"`
			Skipped *message  `xml:"skipped"`
		} `xml:"testsuite>testcase"`
	}
	if err := xml.Unmarshal(data, &report); err != nil {
		return nil, err
	}
	results := outcomes{}
	for _, c := range report.Cases {
		o := outcome{result: passed}
		if c.Skipped != nil {
			o = outcome{skipped, c.Skipped.Message}
		}
		for _, m := range append(c.Failure, c.Error...) {
			o = outcome{failed, m.Message}
			for line := range strings.Lines(m.Text) {
				if strings.HasPrefix(line, "E  ") {
					o.reason = strings.TrimSpace(line[1:])
				}
			}
		}
		results[strings.TrimPrefix(c.Class, "tests.integration.")+"."+c.Name] = o
	}
	return results, nil
}

func TestParseJUnit(t *testing.T) {
	results, err := parseJUnit([]byte(`<testsuites><testsuite><testcase classname="tests.integration.a.B" name="c"/>
<testcase classname="tests.integration.a.B" name="d"><failure message="m">x
E   first
E   last
</failure></testcase><testcase classname="tests.integration.a.B" name="e"><skipped message="why"/></testcase></testsuite></testsuites>`))
	if got := fmt.Sprint(results); err != nil || got != "map[a.B.c:{passed } a.B.d:{failed last} a.B.e:{skipped why}]" {
		t.Errorf("%s, %v", got, err)
	}
}

// keep writes a log to the test's artifacts, which -artifacts keeps.
func keep(t *testing.T, name string, data []byte) {
	t.Helper()
	nettest.Must(t, os.WriteFile(filepath.Join(t.ArtifactDir(), name), data, 0o644))
}

// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// readyHost has stand-ins for the tools of a FreeBSD host that is ready for the tests.
var readyHost = map[string]string{
	"uname":   `case $1 in -s) echo FreeBSD ;; -m) echo arm64 ;; *) echo "FreeBSD 15.1 arm64" ;; esac`,
	"id":      `echo 0`,
	"sysctl":  `case $2 in kern.racct.enable | net.inet.ip.forwarding) echo 1 ;; *) exit 1 ;; esac`,
	"ocijail": `echo "ocijail version 0.6.0"`,
	"pfctl":   `case $2 in info) echo "Status: Enabled" ;; nat) echo 'rdr-anchor "satl/*" all' ;; esac`,
	"go": `if [ "$1" = version ]; then echo "go version go1.26"; exit; fi
[ "$1" != build ] || exit 0
echo "args $*"
echo "=== RUN   TestA"; echo "--- PASS: TestA (0.00s)"; echo "    --- PASS: TestA/sub (0.00s)"
echo "    b_test.go:7: got 1, want 2"; echo "--- FAIL: TestB (0.00s)"
echo "    c_test.go:9: SKIPPED: no zpool(8)"; echo "--- SKIP: TestC (0.00s)"
echo "FAIL	satld/image	0.1s"; exit 1`,
}

// freebsdTest runs scripts/freebsd-test on a readyHost with other tools.
func freebsdTest(t *testing.T, other map[string]string, args ...string) (report, log string, status int) {
	t.Helper()
	bin, logFile := t.TempDir(), filepath.Join(t.TempDir(), "log")
	tools := maps.Clone(readyHost)
	maps.Copy(tools, other)
	for name, script := range tools {
		if err := os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(logFile, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("sh", append([]string{"../freebsd-test"}, args...)...)
	cmd.Env = []string{"PATH=" + bin + ":" + os.Getenv("PATH"), "FREEBSD_TEST_LOG=" + logFile, "FREEBSD_TEST_RESULTS=" + os.Getenv("FREEBSD_TEST_RESULTS")}
	out, err := cmd.CombinedOutput()
	if err != nil && !errors.As(err, new(*exec.ExitError)) {
		t.Fatal(err)
	}
	return string(out), read(t, logFile), cmd.ProcessState.ExitCode()
}

// TestFreeBSDTestReport checks the report of a run with a passed, a failed and a skipped test.
func TestFreeBSDTestReport(t *testing.T) {
	report, log, status := freebsdTest(t, nil, "./image")
	if status != 1 {
		t.Errorf("exit status %d", status)
	}
	for _, want := range []string{"FreeBSD 15.1 arm64", "go version go1.26", "ocijail version 0.6.0", "Status: Enabled", "kern.racct.enable 1",
		"b_test.go:7: got 1, want 2\n--- FAIL: TestB", "c_test.go:9: SKIPPED: no zpool(8)\n--- SKIP: TestC", "2 passed, 1 failed, 1 skipped"} {
		if !strings.Contains(report, want) {
			t.Errorf("%q is not reported", want)
		}
	}
	if !strings.Contains(log, "args test -tags freebsdhost -p 1 -count=1 -timeout 60m -v ./image") || t.Failed() {
		t.Errorf("report:\n%s\nlog:\n%s", report, log)
	}
}

// A host on which the tests would be skipped is refused.
func TestFreeBSDTestRefuses(t *testing.T) {
	for want, tools := range map[string]map[string]string{
		"runs Linux, not FreeBSD":  {"uname": "echo Linux"},
		"pf is not enabled":        {"pfctl": "exit 1"},
		"pf lacks satld's anchors": {"pfctl": `echo "Status: Enabled"`},
		"forwarding is off":        {"sysctl": "echo 0"},
	} {
		if report, log, status := freebsdTest(t, tools, "./image"); status != 2 || !strings.Contains(report, want) || log != "" {
			t.Errorf("want %q, got status %d and\n%s\n%s", want, status, report, log)
		}
	}
}

// Without root, the tests run unless they are to change the host.
func TestFreeBSDTestWithoutRoot(t *testing.T) {
	user := map[string]string{"id": "echo 1001", "pfctl": "exit 1"}
	if report, log, _ := freebsdTest(t, user, "./image"); !strings.Contains(report, "not root") || !strings.Contains(log, "args test ") {
		t.Errorf("report:\n%s\nlog:\n%s", report, log)
	}
	if report, log, status := freebsdTest(t, user, "-D", "./image"); status != 2 || !strings.Contains(report, "the tests need root") || log != "" {
		t.Errorf("-D: status %d and\n%s\n%s", status, report, log)
	}
}

// Over ssh, a test runs with sudo in a copy of its package, with its arguments and its exit status intact.
func TestFreeBSDTestOverSSH(t *testing.T) {
	report, log, status := freebsdTest(t, map[string]string{
		"ssh":  `[ "$1" = user@host ] && exec env -i PATH="$PATH" sh -c "$2"`,
		"id":   `echo 1001`,
		"sudo": `shift; exec env SUDO=yes "$@"`,
		"make": `for arg; do case $arg in DIST=*) mkdir "${arg#*=}" && touch "${arg#*=}/satld-1.pkg" ;; esac; done`,
		"go": `[ "$1" = test ] || exit 0
echo "for $GOOS/$GOARCH"
while [ "$1" != -exec ]; do shift; done
cat >"$0.test" <<'EOF'
#!/bin/sh
ls "$SATL_TEST_PACKAGE" >/dev/null && echo "sudo=$SUDO clock=$SATL_TEST_STEP_CLOCK [$1] in $(pwd)"
exit 3
EOF
cd image && eval "$2" '"$0.test" "-test.run=A|it'\''s \$x"'`,
	}, "-D", "-H", "user@host", "./image")
	_, dir, ok := strings.Cut(log, "for freebsd/arm64\nsudo=yes clock=1 [-test.run=A|it's $x] in ")
	dir, inCopy := strings.CutSuffix(dir, "/tree/image\n")
	if status != 3 || !ok || !inCopy {
		t.Fatalf("status %d, report:\n%s\nlog:\n%s", status, report, log)
	}
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s is left on the host: %v", dir, err)
	}
}

// A run that has lost its host continues with the interrupted test, and still reports earlier failures.
func TestFreeBSDTestContinues(t *testing.T) {
	t.Setenv("FREEBSD_TEST_RESULTS", t.TempDir())
	tools := map[string]string{
		"go": `case $1 in
run) printf '%s\n' "short image TestAB" "long image TestA" "long pf TestC" "long pf TestD" ;;
test) while [ "$1" != -o ]; do shift; done; cp "$(command -v tests)" "$2" ;;
esac`,
		"tests": `cd "$FREEBSD_TEST_RESULTS" && case $5 in
'^TestAB$') echo "--- PASS: TestAB (0s)" ;;
'^TestA$') echo "    a_test.go:7: got 1, want 2"; exit 1 ;;
'^TestC$') mkdir lost && exit 255; echo "--- PASS: TestC (0s)" ;;
'^TestD$') echo "    d_test.go:9: SKIPPED: only on Linux" ;;
esac`,
	}
	for _, c := range []struct {
		args           string
		status         int
		want, unwanted string
	}{
		{"", 2, "lost the connection during TestC", "TestD"},
		{"-c", 1, "got 1, want 2\npf TestD: skipped: only on Linux\n\n2 passed, 1 failed, 1 skipped", "PASS image"},
		{"-c -r ^pf", 0, "1 passed, 0 failed, 1 skipped", "PASS"},
		{"-t short", 0, "PASS image TestAB", "pf TestC"},
		{"-t long", 1, "1 passed, 1 failed, 1 skipped", "TestAB"},
		{"-r nothing", 2, "no test matches nothing", "passed"},
		{"-t medium", 2, "usage", "passed"},
		{"-c ./pf", 2, "usage", "passed"},
	} {
		report, _, status := freebsdTest(t, tools, strings.Fields(c.args)...)
		if status != c.status || !strings.Contains(report, c.want) || strings.Contains(report, c.unwanted) {
			t.Errorf("%+v: status %d and\n%s", c, status, report)
		}
	}
}

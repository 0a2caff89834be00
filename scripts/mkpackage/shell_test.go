// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/test/testutil"
)

// shellScripts are the scripts that run in an operator's sh(1).
var shellScripts = []string{
	"../../packaging/freebsd/satld.rc", "../../packaging/freebsd/guest-setup", "../freebsd-test",
	"../install", "../release-toolchain", "../../packaging/linux/postinstall", "../../packaging/linux/preremove",
}

// TestShellSyntax checks that each script parses, is ASCII, and has no
// shellcheck warnings except about variables that rc.subr(8) reads.
func TestShellSyntax(t *testing.T) {
	for _, s := range shellScripts {
		if out, err := exec.Command("sh", "-n", s).CombinedOutput(); err != nil {
			t.Errorf("sh -n %s: %v: %s", s, err, out)
		}
		st, err := os.Stat(s)
		if err != nil || st.Mode().Perm()&0o111 == 0 {
			t.Errorf("%s cannot be run: %v", s, err)
		}
	}
	if _, err := exec.LookPath("shellcheck"); err != nil {
		t.Skip("SKIPPED: shellcheck is not installed")
	}
	args := append([]string{"-s", "sh", "-S", "warning", "-e", "SC2034,SC3043"}, shellScripts...)
	if out, err := exec.Command("shellcheck", args...).CombinedOutput(); err != nil {
		t.Errorf("shellcheck: %v\n%s", err, out)
	}
}

// TestVagrantfile checks the syntax if Ruby is installed.
func TestVagrantfile(t *testing.T) {
	if _, err := exec.LookPath("ruby"); err != nil {
		t.Skip("SKIPPED: ruby is not installed")
	}
	if out, err := exec.Command("ruby", "-c", "../../Vagrantfile").CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

// service is a host for testing the rc.d script. The script's paths are in a
// directory of the test, and daemon(8), satld and rc.subr(8) are stand-ins.
type service struct {
	t   *testing.T
	dir string
}

func newService(t *testing.T) *service {
	t.Helper()
	s := &service{t: t, dir: t.TempDir()}
	script, err := os.ReadFile("../../packaging/freebsd/satld.rc")
	if err != nil {
		t.Fatal(err)
	}
	here, err := filepath.Abs("testdata")
	if err != nil {
		t.Fatal(err)
	}
	moved := strings.NewReplacer("/etc/rc.subr", here+"/rc.subr", "/usr/sbin/daemon", here+"/daemon", "/usr/local/sbin/satld", here+"/satld",
		"/var/run/", s.dir+"/", "/usr/local/etc/satl/", s.dir+"/").Replace(string(script))
	s.write("rc", moved)
	s.write("satld.toml", "")
	s.write("rc.conf", "")
	s.write("log", "")
	// sh(1) cannot trap a signal that was ignored when it started, as below
	// nohup(1). A signal that is handled here has its default action in child
	// processes.
	handled := make(chan os.Signal, 1)
	signal.Notify(handled, syscall.SIGHUP)
	t.Cleanup(func() { signal.Stop(handled) })
	t.Cleanup(func() { s.run("stop") })
	return s
}

func (s *service) write(name, data string) {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte(data), 0o755); err != nil {
		s.t.Fatal(err)
	}
}

func (s *service) run(command string) (said string, code int) {
	cmd := exec.Command("sh", filepath.Join(s.dir, "rc"), command)
	cmd.Env = append(os.Environ(), "RC_CONF="+filepath.Join(s.dir, "rc.conf"), "LOG="+filepath.Join(s.dir, "log"))
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	if exit := new(exec.ExitError); errors.As(err, &exit) {
		return string(out), exit.ExitCode()
	}
	if err != nil {
		s.t.Error(err)
	}
	return string(out), 0
}

// does runs a command of the script and checks its output and exit status.
func (s *service) does(command string, code int, text string) {
	s.t.Helper()
	said, got := s.run(command)
	if got != code || !strings.Contains(said, text) {
		s.t.Errorf("%s: status %d, said %q; want %d and %q", command, got, said, code, text)
	}
}

func (s *service) log() string { return read(s.t, filepath.Join(s.dir, "log")) }

func (s *service) await(text string) {
	s.t.Helper()
	for deadline := time.Now().Add(time.Minute); !strings.Contains(s.log(), text); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.t.Fatalf("%q is not in the log:\n%s", text, s.log())
		}
	}
}

func TestRCScript(t *testing.T) {
	s := newService(t)
	s.write("rc.conf", `satld_flags="--log-level debug"`)
	s.does("stop", 1, "not running?")
	s.does("status", 1, "is not running")
	s.does("start", 0, "Starting satld.")
	config := filepath.Join(s.dir, "satld.toml")
	want := fmt.Sprintf("-f -t satld -S -T satld -l daemon -s err -R 5 -P %s/satld-supervisor.pid -p %s/satld.pid", s.dir, s.dir)
	if !strings.Contains(s.log(), want) || !strings.Contains(s.log(), "\nsatld --config "+config+" --log-level debug\n") {
		t.Errorf("log:\n%s\nwant %s", s.log(), want)
	}
	s.does("status", 0, "is running as pid")
	s.does("start", 1, "already running?")
	s.does("cleanup", 1, "stop it first")
	s.does("reload", 0, "")
	s.await("reloaded reload --config " + config + " --log-level debug")
	s.write("satld.toml", "wrong = 1\n")
	s.does("configtest", 2, "unknown key wrong")
	s.does("reload", 1, "unknown key wrong")
	s.does("restart", 1, "unknown key wrong")
	s.does("status", 0, "is running as pid")
	s.write("satld.toml", "")
	// stop returns only when satld itself has ended; its supervisor ends at once.
	s.does("stop", 0, "tasks keep running")
	if !strings.HasSuffix(s.log(), "ended\n") {
		t.Errorf("stop returned before satld had ended:\n%s", s.log())
	}
	s.does("cleanup", 0, "")
	s.await("cleanup cleanup --config " + config + " --log-level debug\n")
}

// TestRCScriptStopsBeforeJails checks the lines that rcorder(8) reads. At shutdown, a script
// runs before those that it requires, and rc.d/jail would remove the jails of tasks.
// At boot, requiring it must not move satld behind the securelevel, which forbids kldload(8).
func TestRCScriptStopsBeforeJails(t *testing.T) {
	script := read(t, "../../packaging/freebsd/satld.rc")
	for _, line := range []string{`REQUIRE:.* jail`, `BEFORE:.* securelevel`, `KEYWORD:.* shutdown`} {
		if !regexp.MustCompile(`(?m)^# ` + line + `( |$)`).MatchString(script) {
			t.Errorf("no line matches %q", line)
		}
	}
}

// TestRCScriptRestarts checks that satld is restarted after it exits by itself,
// and can be stopped before the restart.
func TestRCScriptRestarts(t *testing.T) {
	testutil.Slow(t, "waits 6 s for a restart")
	s := newService(t)
	s.write("rc.conf", `satld_restart_delay="6"`)
	s.write("satld.toml", "# broken\n")
	s.does("start", 1, "satld exited; see /var/log/messages")
	s.write("satld.toml", "")
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		if _, code := s.run("status"); code == 0 {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("satld was not restarted:\n%s", s.log())
		}
	}
	s.does("stop", 0, "tasks keep running")
	s.write("rc.conf", `satld_restart_delay="0"`)
	s.does("start", 0, "")
	if !strings.Contains(s.log(), "-s err -P ") {
		t.Errorf("daemon(8) would restart satld despite satld_restart_delay=0:\n%s", s.log())
	}
	s.does("restart", 0, "Starting satld.")
}

// TestRCScriptStartsAfterFailure checks that the supervisor left by a failed
// start does not prevent the next start.
func TestRCScriptStartsAfterFailure(t *testing.T) {
	s := newService(t)
	s.write("rc.conf", `satld_restart_delay="3600"`)
	s.write("satld.toml", "# broken\n")
	s.does("start", 1, "satld exited")
	s.write("satld.toml", "")
	s.does("start", 0, "Starting satld.")
	s.does("status", 0, "is running as pid")
}

// TestRCScriptRefuses checks that nothing starts with a wrong or missing
// configuration.
func TestRCScriptRefuses(t *testing.T) {
	s := newService(t)
	s.write("satld.toml", "wrong = 1\n")
	s.does("start", 1, "unknown key wrong")
	s.write("rc.conf", `satld_config="/none/satld.toml"`)
	s.does("start", 1, "/none/satld.toml is not readable")
	if s.log() != "" {
		t.Errorf("log:\n%s", s.log())
	}
}

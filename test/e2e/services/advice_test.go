// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"

	"satld/api/satl"
	"satld/internal/model/remedy"
	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// mapping is a part of a Compose file.
type mapping = map[string]any

// brokenProject has a service web that gets advice.
type brokenProject struct {
	name     string
	settings []remedy.Setting // those that the advice changes
	says     string           // comes before the YAML, and is gone after the cure
	warns    bool             // `up` says that, and not the status
	linux    string           // why it cannot be broken on FreeBSD, if so

	web     string               // its keys, on top of those in webDefaults; PORT and DIR are replaced
	before  string               // keys that differ in an earlier deploy, if there is one
	arrange func(*adviceProject) // runs before the deploy
	provoke func(*adviceProject) // runs after it
	cured   func(*adviceProject) // by default, web must become healthy
}

const webDefaults = `{image: "app:1", stop_grace_period: 1s, deploy: {update_config: {monitor: 1s}}}`

// onlyNamed has the settings for which advice has no value, so that it prints no YAML.
var onlyNamed = []remedy.Setting{remedy.ReadyHTTP, remedy.ProcessLimit, remedy.ReservedMemory, remedy.ReservedCPU}

func TestAllAdviceHasACase(t *testing.T) {
	// TestWorkerThatHasLastedFailsTheStatus and TestExistingProjectTakesTheDefaultsOnce have these.
	covered := append(slices.Clone(onlyNamed), remedy.AlwaysRestart, remedy.Policy)
	for _, c := range brokenProjects {
		covered = append(covered, c.settings...)
	}
	for s := range remedy.SettingCount {
		if !slices.Contains(covered, s) {
			t.Errorf("no broken project is cured by %v", s)
		}
	}
}

// A user merges the YAML that satl prints into the file, and deploys that.
func TestAdviceCures(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t, "--gateway-http-addr", fmt.Sprint("127.0.0.1:", testutil.FreePort(t)))
	turns := make(chan struct{}, 12)
	ports := make(chan int, 7) // as many as a daemon has to itself
	for i := range cap(ports) {
		ports <- d.Port(i)
	}
	var all sync.WaitGroup
	for _, c := range brokenProjects {
		turns <- struct{}{}
		all.Go(func() {
			defer func() { <-turns }()
			var port int
			if strings.Contains(c.web, "PORT") {
				port = <-ports
				defer func() { ports <- port }()
			}
			t.Run(c.name, func(t *testing.T) {
				if c.linux != "" {
					harness.LinuxOnly(t, c.linux)
				}
				c.cure(newAdviceProject(d.ForTest(t), c.name, port))
			})
		})
	}
	all.Wait()
}

// Nothing but its sockets says that the other service has the port.
func TestAdviceNamesTheServiceInsteadOfLocalhost(t *testing.T) {
	harness.Parallel(t)
	p := newAdviceProject(harness.Loaded(t), "shop", 0)
	merge(p.file, p.parse(`services: {db: {image: "app:1", stop_grace_period: 1s}}`))
	p.set(webDefaults, `{restart: always, environment: {DB_HOST: localhost}, command: [sh, -c, "echo dial tcp $$DB_HOST:80: connection refused >&2; exit 1"]}`)
	p.compose("up", "--resolve-image", "never", "--detach") // it may already see the crash
	p.awaitAdvice("Use the host name db instead, probably in DB_HOST.")
}

func TestAdviceGoesBeyondTheLimitThatWasRolledBack(t *testing.T) {
	harness.LinuxOnly(t, "rctl needs a setting of the loader")
	harness.Parallel(t)
	p := newAdviceProject(harness.Loaded(t), "shop", 0)
	p.set(webDefaults, `{restart: always, command: [dd, if=/dev/zero, of=/dev/null, bs=200M, count=1], labels: {`+httpProbe+`}, `+quickProbe+`,
		deploy: {update_config: {failure_action: rollback}}}`)
	for _, step := range []struct{ limit, advised string }{{"10M", "memory: 128M"}, {"128M", "memory: 256M"}} {
		p.set(`{mem_limit: ` + step.limit + `}`)
		if out, _ := p.compose("up", "--resolve-image", "never"); !strings.Contains(out, step.advised) {
			t.Fatalf("at %s, up does not advise %s:\n%s", step.limit, step.advised, out)
		}
	}
	if out := p.awaitAdvice("has failed too"); !strings.Contains(out, "memory: 256M") || strings.Contains(out, "memory: 128M") || strings.Contains(out, "--to 2") {
		t.Errorf("the status advises what has failed:\n%s", out)
	}
}

func (c brokenProject) cure(p *adviceProject) {
	t := p.T
	if c.arrange != nil {
		c.arrange(p)
	}
	p.set(webDefaults, c.web)
	if c.before != "" {
		p.set(c.before)
		p.up()
		p.set(c.web)
	}
	printed, code := p.compose("up", "--resolve-image", "never", "--detach")
	if code != 0 && !strings.Contains(printed, c.says) { // on a busy machine, it can break before `up` has seen it start
		t.Fatalf("up: exit code %d\n%s", code, printed)
	}
	if c.provoke != nil {
		c.provoke(p)
	}
	if !c.warns {
		printed = p.awaitAdvice(c.says)
	}
	replaced, advised := p.readAdvice(printed, c.says)
	for _, s := range c.settings {
		if harness.Path(advised, slices.Concat([]string{"services", "web"}, s.Path())...) == nil {
			t.Fatalf("the advice does not set %v:\n%s", s, printed)
		}
	}
	for _, name := range replaced {
		p.remove(name)
	}
	merge(p.file, advised)

	if out := p.up("--detach"); c.warns && strings.Contains(out, c.says) {
		t.Errorf("the warning stays:\n%s", out)
	}
	if c.cured != nil {
		c.cured(p)
	} else if !c.warns {
		p.await("it is cured", func(d satl.Diagnosis) bool { return d.State == satl.Healthy && !strings.Contains(adviceIn(d), c.says) })
	}
}

// adviceProject is a Compose project in a directory.
type adviceProject struct {
	*harness.Daemon
	name, dir string
	port      int
	file      mapping
}

func newAdviceProject(d *harness.Daemon, name string, port int) *adviceProject {
	p := &adviceProject{d, name, harness.ControlDir(d.T), port, mapping{}}
	d.T.Cleanup(func() {
		if d.T.Failed() {
			out, _ := d.Satl("status", name)
			d.T.Log(out)
		}
		d.Satl("service", "rm", name+"_web") // its probes would slow the others down
	})
	return p
}

func (p *adviceProject) parse(text string) (m mapping) {
	p.T.Helper()
	if err := yaml.Unmarshal([]byte(text), &m); err != nil {
		p.T.Fatalf("%v in\n%s", err, text)
	}
	return m
}

// set merges keys into the service.
func (p *adviceProject) set(texts ...string) {
	p.T.Helper()
	for _, text := range texts {
		text = strings.NewReplacer("PORT", fmt.Sprint(p.port), "DIR", p.dir).Replace(text)
		merge(p.file, mapping{"services": mapping{"web": p.parse(text)}})
	}
}

// merge adds the keys of one mapping to another. The value null removes a key.
func merge(into, from mapping) {
	for key, value := range from {
		old, hasMapping := into[key].(mapping)
		inner, isMapping := value.(mapping)
		switch {
		case value == nil:
			delete(into, key)
		case isMapping && hasMapping:
			merge(old, inner)
		default:
			into[key] = value
		}
	}
}

// remove deletes what advice calls "healthcheck.test" or "label satl.ready.*" from the service.
func (p *adviceProject) remove(name string) {
	path := strings.Split(name, ".")
	if _, label, is := strings.Cut(name, "label "); is {
		path = []string{"labels", label}
	}
	parent, _ := harness.Path(p.file, slices.Concat([]string{"services", "web"}, path[:len(path)-1])...).(mapping)
	maps.DeleteFunc(parent, func(key string, _ any) bool {
		matches, _ := filepath.Match(path[len(path)-1], key)
		return matches
	})
}

// compose saves the file, and runs a command of `satl compose`.
func (p *adviceProject) compose(args ...string) (string, int) {
	p.T.Helper()
	text, err := yaml.Marshal(p.file)
	if err != nil {
		p.T.Fatal(err)
	}
	file := filepath.Join(p.dir, "compose.yaml")
	harness.WriteFile(p.T, file, string(text))
	return p.Satl(append([]string{"compose", "-p", p.name, "-f", file}, args...)...)
}

func (p *adviceProject) up(flags ...string) string {
	p.T.Helper()
	out, code := p.compose(append([]string{"up", "--resolve-image", "never"}, flags...)...)
	if code != 0 {
		p.T.Fatalf("up: exit code %d for %v\n%s", code, p.file, out)
	}
	return out
}

func (p *adviceProject) await(what string, ok func(satl.Diagnosis) bool) {
	p.T.Helper()
	harness.Eventually(p.T, time.Minute, what, func() bool {
		var status satl.Status
		body, err := p.Get("/satl/v1/status?service=" + p.name + "_web")
		return err == nil && json.Unmarshal(body, &status) == nil && len(status.Services) == 1 && ok(status.Services[0])
	})
}

// adviceIn returns the advice about the present state of a service.
func adviceIn(d satl.Diagnosis) (text string) {
	if d.Problem != nil {
		text = d.Problem.Advice
	}
	for _, n := range d.Notes {
		text += n.Advice
	}
	return text
}

// awaitAdvice returns the output of `satl status` once it has some words. The API is cheaper to poll.
func (p *adviceProject) awaitAdvice(says string) (out string) {
	p.T.Helper()
	p.await("the status says: "+says, func(d satl.Diagnosis) bool {
		if d.LastFailure != nil {
			d.Notes = append(d.Notes, satl.Note{Advice: d.LastFailure.Advice})
		}
		if !strings.Contains(adviceIn(d), says) {
			return false
		}
		out, _ = p.Satl("status", p.name+"_web")
		return strings.Contains(out, says)
	})
	return out
}

var adviceHead = regexp.MustCompile(`in the Compose file(?:, in place of any ([^:]*))?:(?:\n( +)services:\n| \x60(.*)\x60)`)

// readAdvice returns the first YAML after some words of an output, and the keys that it replaces.
func (p *adviceProject) readAdvice(out, says string) (replaced []string, advised mapping) {
	p.T.Helper()
	_, rest, _ := strings.Cut(out, says)
	head := adviceHead.FindStringSubmatch(rest)
	if head == nil {
		p.T.Fatalf("no YAML after %q:\n%s", says, out)
	}
	if head[1] != "" {
		replaced = strings.Split(head[1], " or ")
	}
	if head[3] != "" { // in a pipe, a warning stays one line
		return replaced, p.parse(head[3])
	}
	_, rest, _ = strings.Cut(rest, head[0])
	text := "services:\n"
	for line := range strings.Lines(rest) {
		if !strings.HasPrefix(line, head[2]+" ") {
			break
		}
		text += strings.TrimPrefix(line, head[2])
	}
	return replaced, p.parse(text)
}

// mkdir creates a directory of the project with an owner.
func (p *adviceProject) mkdir(name string, owner int) {
	p.T.Helper()
	dir := filepath.Join(p.dir, name)
	if err := os.Mkdir(dir, 0o755); err != nil {
		p.T.Fatal(err)
	}
	if err := os.Chown(dir, owner, owner); err != nil {
		p.T.Fatal(err)
	}
}

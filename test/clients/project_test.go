// SPDX-License-Identifier: BSD-2-Clause

//go:build linux

package clients

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/testutil"
)

// project is a Compose file on an engine.
type project struct {
	*testing.T
	engine *engine
	name   string
	dir    string
	env    []string // in addition to the engine's
}

// newProject opens a Compose file below testdata. When the test ends it takes
// the project down, and fails the test if anything is left.
func newProject(t *testing.T, e *engine, dir, name string) *project {
	t.Helper()
	p := &project{T: t, engine: e, name: name, dir: filepath.Join("testdata", dir), env: []string{"API_TOKEN=abc123"}}
	t.Cleanup(func() {
		if t.Failed() {
			if out, err := p.try("ps", "--all"); err == nil {
				t.Logf("ps --all:\n%s", out)
			}
			if out, err := p.try("logs", "--tail", "20"); err == nil {
				t.Logf("logs:\n%s", out)
			}
		}
		p.compose("--profile", "*", "down", "--volumes", "--remove-orphans", "--timeout", "1")
		filter := "label=com.docker.compose.project=" + name
		for _, list := range [][]string{{"ps", "-aq"}, {"network", "ls", "-q"}, {"volume", "ls", "-q"}} {
			if left := e.docker(t, append(list, "--filter", filter)...); left != "" {
				t.Errorf("docker %s after down: %s", strings.Join(list, " "), left)
			}
		}
	})
	return p
}

func (p *project) try(args ...string) (string, error) {
	return p.engine.tryWith(p.env, append([]string{"docker-compose", "--project-directory", p.dir, "--project-name", p.name, "--ansi", "never"}, args...)...)
}

// compose runs Compose, which must succeed, and returns its output.
func (p *project) compose(args ...string) string {
	p.Helper()
	out, err := p.try(args...)
	if err != nil {
		p.Fatal(err)
	}
	return out
}

// up creates or changes the project with the given variables set, and waits
// until its services run and are healthy.
func (p *project) up(env ...string) {
	p.Helper()
	p.env = append(p.env, env...)
	p.compose("up", "--detach", "--wait", "--timeout", "1", "--quiet-pull")
}

// exec runs a shell command in a service's container.
func (p *project) exec(service, command string) string {
	p.Helper()
	return p.compose("exec", "-T", service, "sh", "-c", command)
}

// inspect returns a field of a service's container number 1.
func (p *project) inspect(service, format string) string {
	p.Helper()
	return p.engine.docker(p, "container", "inspect", "--format", format, p.name+"-"+service+"-1")
}

// get requests a page from the engine's machine, by a published port or a full
// URL.
func (p *project) get(port, path string) (string, error) {
	return p.getAs("", port, path)
}

func (p *project) getAs(host, port, path string) (string, error) {
	r, err := http.NewRequest(http.MethodGet, "http://127.0.0.1:"+port+path, nil)
	if err != nil {
		return "", err
	}
	r.Host = host
	client := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(_ context.Context, network, addr string) (net.Conn, error) {
			return p.engine.net.Dial(network, addr)
		},
	}}
	resp, err := client.Do(r)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: %s", r.URL, resp.Status, body)
	}
	return strings.TrimSpace(string(body)), err
}

// await waits until value returns want.
func (p *project) await(what, want string, value func() (string, error)) {
	p.Helper()
	for start := time.Now(); ; {
		looked := time.Now()
		got, err := value()
		if err == nil && got == want {
			return
		}
		if testutil.Expired(start, time.Minute) {
			p.Fatalf("%s: got %q, %v, want %q", what, got, err, want)
		}
		testutil.Pause(looked)
	}
}

// page waits until a published port serves want.
func (p *project) page(port, path, want string) {
	p.Helper()
	p.await("port "+port, want, func() (string, error) { return p.get(port, path) })
}

// equal checks a value.
func (p *project) equal(what, got, want string) {
	p.Helper()
	if got != want {
		p.Errorf("%s is %q, want %q", what, got, want)
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"bytes"
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"text/template"
	"time"
)

const (
	image     = "shop:1"
	nginxConf = "test/e2e/traffic/testdata/proxies/nginx.conf"
)

//go:embed compose.yaml.tmpl
var fileText string

var fileTemplate = template.Must(template.New("compose.yaml").Parse(fileText))

// file holds the values of the Compose file.
type file struct {
	Name, Image, Label, Release string
	Delay                       time.Duration
	Replicas                    int
	Migration                   bool

	// What differs between the systems:
	Port                  int
	NginxConf, NginxPorts string
	Network               string
	StartFirst            bool
	RoundRobinDNS         bool
	MigrationIsJob        bool
}

// site is a project on its daemon. It knows the file and the commands of each system.
type site struct {
	project
	options
	name string
}

func (s site) host() string {
	if s.system.onSatld() {
		return "unix://" + s.options.satld
	}
	return "unix://" + s.dockerd
}

func (s site) path() string { return filepath.Join(s.dir, s.name+".yaml") }

// writeFile writes the Compose file that the event deploys.
func (s site) writeFile(e event) error {
	f := file{
		Name: s.name, Image: image, Label: projectLabel, Release: e.release(),
		Delay: s.server.delay(), Replicas: s.replicas, Migration: e == migration,
	}
	switch s.system {
	case satld:
		f.Port = s.port
	case nginx:
		conf, err := filepath.Abs(nginxConf)
		if err != nil {
			return err
		}
		f.NginxConf, f.NginxPorts = conf, fmt.Sprintf("%d-%d", s.port, s.port+2)
	case swarm:
		f.Network, f.StartFirst, f.RoundRobinDNS = s.name, true, true
		f.MigrationIsJob = true // a stack file has no conditions in depends_on
	case compose:
		f.Network = s.name
	}
	var text bytes.Buffer
	if err := fileTemplate.Execute(&text, f); err != nil {
		return err
	}
	return os.WriteFile(s.path(), text.Bytes(), 0o600)
}

func (s site) docker(args ...string) []string {
	return slices.Concat([]string{"docker", "-H", s.host()}, args)
}

// composeCommand returns a command of `satl compose` or of Docker Compose.
func (s site) composeCommand(args ...string) []string {
	program := []string{s.options.compose, "-H", s.host()}
	if s.system.onSatld() {
		program = []string{"bin/satl", "-H", s.host(), "compose"}
	}
	return slices.Concat(program, []string{"-p", s.name, "-f", s.path()}, args)
}

// command returns the command that carries out the event and waits for its end.
func (s site) command(e event) []string {
	switch {
	case s.system == compose:
		return s.composeCommand("up", "-d", "--wait") // it rolls back by deploying the earlier file
	case s.system == swarm && e == rollback:
		return s.docker("service", "rollback", "-q", s.name+"_web")
	case s.system == swarm:
		return s.docker("stack", "deploy", "-q", "--detach=false", "--resolve-image", "never", "-c", s.path(), s.name)
	case e == rollback:
		return s.composeCommand("rollback")
	default:
		return s.composeCommand("up", "--resolve-image", "never")
	}
}

// connect returns the routes by which clients reach the service.
func (s site) connect(ctx context.Context) ([]route, error) {
	switch s.system {
	case satld:
		return []route{published("satld", s.port)}, nil
	case nginx:
		return []route{published("satld, nginx-once", s.port), published("satld, nginx-keepalive", s.port+1), published("satld, nginx-resolver", s.port+2)}, nil
	case swarm:
		return s.joinNetwork(ctx, "overlay")
	default:
		return s.joinNetwork(ctx, "bridge")
	}
}

// joinNetwork creates the project's network on dockerd, and a container in it from which the load comes.
func (s site) joinNetwork(ctx context.Context, driver string) ([]route, error) {
	if _, err := execute(ctx, s.docker("network", "create", "--attachable", "--driver", driver, s.name)); err != nil {
		return nil, err
	}
	// With this name server, a name without tasks fails at once and is not looked up elsewhere.
	if _, err := execute(ctx, s.docker("run", "-d", "--name", s.name, "--network", s.name, "--dns", "127.0.0.1", image, "sleep", "1000000")); err != nil {
		return nil, err
	}
	pid, err := execute(ctx, s.docker("container", "inspect", "-f", "{{.State.Pid}}", s.name))
	if err != nil {
		return nil, err
	}
	return []route{balanced(s.system.String(), "/proc/"+pid+"/ns/net")}, nil
}

// remove removes the project's containers. dockerd's networks stay until it ends.
func (s site) remove(ctx context.Context) error {
	down := s.composeCommand("down")
	if s.system == swarm {
		down = s.docker("stack", "rm", s.name)
	}
	if _, err := execute(ctx, down); err != nil || s.system.onSatld() {
		return err
	}
	_, err := execute(ctx, s.docker("rm", "-f", s.name))
	return err
}

// execute runs a command and returns its stdout.
func execute(ctx context.Context, argv []string) (string, error) {
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", strings.Join(argv, " "), err, &stdout, &stderr)
	}
	return strings.TrimSpace(stdout.String()), nil
}

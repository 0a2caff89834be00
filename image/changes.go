// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/docker/go-connections/nat"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/buildkit/frontend/dockerfile/instructions"
	"github.com/moby/buildkit/frontend/dockerfile/parser"
	"github.com/moby/buildkit/frontend/dockerfile/shell"
	"github.com/moby/sys/signal"

	"satld/internal/util/fault"
)

var errNUL = errors.New("the changes contain a NUL character")

// ApplyChanges applies Dockerfile instructions to an image's config, as `docker
// import --change` and `docker commit --change` do. Instructions that need a build,
// and malformed ones, are ErrInvalidArgument.
func ApplyChanges(c *v1.Config, changes []string) error {
	if len(changes) == 0 {
		return nil
	}
	text := strings.Join(changes, "\n")
	if strings.ContainsRune(text, 0) {
		return fault.AsInvalid(errNUL)
	}
	file, err := parser.Parse(strings.NewReader(text))
	if err != nil {
		return fault.AsInvalid(err)
	}
	lex := shell.NewLex(file.EscapeToken)
	for _, node := range file.AST.Children {
		if err := applyChange(c, node, lex); err != nil {
			return fault.AsInvalid(fmt.Errorf("change %q: %w", node.Original, err))
		}
	}
	return nil
}

func applyChange(c *v1.Config, node *parser.Node, lex *shell.Lex) error {
	command, err := instructions.ParseInstruction(node)
	if err != nil {
		return err
	}
	env := shell.EnvsFromSlice(c.Env)
	expand := func(word string) (string, error) {
		expanded, _, err := lex.ProcessWord(word, env)
		return expanded, err
	}
	if e, ok := command.(instructions.SupportsSingleWordExpansion); ok {
		if err := e.Expand(expand); err != nil {
			return err
		}
	}
	switch command := command.(type) {
	case *instructions.CmdCommand:
		c.Cmd, err = commandLine(command.ShellDependantCmdLine)
	case *instructions.EntrypointCommand:
		c.Entrypoint, err = commandLine(command.ShellDependantCmdLine)
	case *instructions.VolumeCommand:
		return addVolumes(c, command.Volumes)
	case *instructions.EnvCommand:
		for _, v := range command.Env {
			c.Env = setEnv(c.Env, v.Key, v.Value)
		}
	case *instructions.LabelCommand:
		if c.Labels == nil {
			c.Labels = map[string]string{}
		}
		for _, l := range command.Labels {
			c.Labels[l.Key] = l.Value
		}
	case *instructions.ExposeCommand:
		return addPorts(c, command.Ports, expand)
	case *instructions.HealthCheckCommand:
		return setHealthcheck(c, command)
	case *instructions.OnbuildCommand:
		c.OnBuild = append(c.OnBuild, command.Expression)
	case *instructions.StopSignalCommand:
		_, err = signal.ParseSignal(command.Signal)
		c.StopSignal = command.Signal
	case *instructions.UserCommand:
		if command.User == "" {
			return errors.New("the user is empty")
		}
		c.User = command.User
	case *instructions.WorkdirCommand:
		if path.IsAbs(command.Path) {
			c.WorkingDir = ""
		}
		c.WorkingDir = path.Join("/", c.WorkingDir, command.Path)
	default:
		return fmt.Errorf("%s is not a valid change command", strings.ToUpper(node.Value))
	}
	return err
}

// commandLine returns the argument of CMD or ENTRYPOINT, with /bin/sh -c in front of
// a shell command. Anything that starts with a bracket must be an array; Docker would
// pass a mistyped one to the shell.
func commandLine(line instructions.ShellDependantCmdLine) ([]string, error) {
	if !line.PrependShell {
		if strings.ContainsRune(strings.Join(line.CmdLine, ""), 0) {
			return nil, errNUL
		}
		return line.CmdLine, nil
	}
	command := strings.Join(line.CmdLine, " ")
	if strings.HasPrefix(command, "[") {
		return nil, errors.New("not a JSON array of strings")
	}
	return []string{"/bin/sh", "-c", command}, nil
}

func setHealthcheck(c *v1.Config, command *instructions.HealthCheckCommand) error {
	h := command.Health
	if h.StartInterval != 0 {
		return errors.New("--start-interval is not supported in images")
	}
	c.Healthcheck = &v1.HealthConfig{Test: h.Test, Interval: h.Interval, Timeout: h.Timeout, StartPeriod: h.StartPeriod, Retries: h.Retries}
	return nil
}

func setEnv(env []string, key, value string) []string {
	entry := key + "=" + value
	if i := slices.IndexFunc(env, func(e string) bool { return strings.HasPrefix(e, key+"=") }); i >= 0 {
		env[i] = entry
		return env
	}
	return append(env, entry)
}

func addVolumes(c *v1.Config, volumes []string) error {
	if c.Volumes == nil {
		c.Volumes = map[string]struct{}{}
	}
	for _, v := range volumes {
		if !path.IsAbs(v) {
			return fmt.Errorf("%q is not an absolute path", v)
		}
		c.Volumes[path.Clean(v)] = struct{}{}
	}
	return nil
}

func addPorts(c *v1.Config, ports []string, expand instructions.SingleWordExpander) error {
	if c.ExposedPorts == nil {
		c.ExposedPorts = map[string]struct{}{}
	}
	for _, p := range ports {
		words, err := expand(p)
		if err != nil {
			return err
		}
		exposed, _, err := nat.ParsePortSpecs(strings.Fields(words))
		if err != nil {
			return err
		}
		if len(exposed) == 0 {
			return fmt.Errorf("%q is not a port", p)
		}
		for port := range exposed {
			if port.Int() == 0 {
				return fmt.Errorf("%q is not a port", p)
			}
			c.ExposedPorts[string(port)] = struct{}{}
		}
	}
	return nil
}

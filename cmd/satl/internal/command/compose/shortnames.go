// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/command/health"
	"satld/cmd/satl/internal/deploy"
	"satld/cmd/satl/internal/exit"
	"satld/internal/model/dockerlabel"
)

// effect is what a command does to the services that it names.
type effect int

const (
	reads   effect = iota
	changes        // the services must not belong to another checkout with the project's name
	// removes takes no short name. A script's `satl service rm web || true` must not begin to remove shop_web.
	removes
)

// serviceArgs says how a command outside of `satl compose` names services.
type serviceArgs struct {
	effect effect
	skip   int    // arguments before the first name
	single bool   // the arguments after the first name are something else
	before string // a name ends here, as in web=3 and web.1
	stacks bool   // a stack can be named too
	// hasOther reports whether the command knows something else by a name.
	hasOther func(cmd *cobra.Command, docker command.Cli, name string) bool
}

// takingServices has all commands outside of `satl compose` that name deployed services.
var takingServices = map[string]serviceArgs{
	"status":           {stacks: true},
	"incidents":        {stacks: true, hasOther: hasIncidents},
	"health":           {single: true},
	"health explain":   {single: true, hasOther: namesImage},
	"health try":       {single: true},
	"notify mute":      {effect: changes, stacks: true, skip: 1},
	"notify unmute":    {effect: changes, stacks: true},
	"ready":            {effect: changes, before: ".", hasOther: namesNode},
	"unready":          {effect: changes, before: ".", hasOther: namesNode},
	"service inspect":  {},
	"service logs":     {single: true},
	"service ps":       {},
	"service versions": {single: true},
	"service promote":  {effect: changes},
	"service rollback": {effect: changes, single: true},
	"service run":      {effect: changes, single: true},
	"service scale":    {effect: changes, before: "="},
	"service update":   {effect: changes, single: true},
	"service rm":       {effect: removes},
}

// hasIncidents also finds nodes, and services that are gone.
func hasIncidents(cmd *cobra.Command, docker command.Cli, name string) bool {
	query := url.Values{"service": {name}, "since": {"0s"}}
	return !errdefs.IsNotFound(apiclient.Call(cmd.Context(), docker, http.MethodGet, "/incidents?"+query.Encode(), nil, nil))
}

func namesNode(cmd *cobra.Command, docker command.Cli, name string) bool {
	_, _, err := docker.Client().NodeInspectWithRaw(cmd.Context(), name)
	return cmdtree.IsSet(cmd, "node") || !errdefs.IsNotFound(err)
}

func namesImage(cmd *cobra.Command, _ command.Cli, _ string) bool {
	return !health.NamesService(cmd, cmd.Flags().Args())
}

// AcceptShortNames lets the commands in takingServices name a service of the project in this directory as its file does,
// and complete that name. A name that already means something to the command keeps that meaning.
func AcceptShortNames(root *cobra.Command, docker command.Cli) {
	for path, a := range takingServices {
		c := cmdtree.Find(root, path)
		c.ValidArgsFunction = a.completion(docker)
		run := c.RunE
		c.RunE = func(cmd *cobra.Command, args []string) error {
			args, err := a.expand(cmd, docker, args)
			if err != nil {
				return err
			}
			return a.listServices(cmd, docker, args, run(cmd, args))
		}
	}
}

// listServices adds the services of the project in this directory to the error about a name that means nothing.
func (a serviceArgs) listServices(cmd *cobra.Command, docker command.Cli, args []string, err error) error {
	isAboutName := errdefs.IsNotFound(err) && a.before == "" && a.effect != removes && len(args) == a.skip+1
	mayBeAboutName := exit.ErrorText(err) != "" && docker.Err().IsTerminal() // some commands keep only the text of the cause
	if !isAboutName && !mayBeAboutName {
		return err
	}
	source := projectHere()
	if source == nil {
		return err
	}
	known := readNames(cmd.Context(), docker, source.Name)
	if len(known.short) == 0 {
		return err
	}
	if isAboutName && known.isExact(args[a.skip], a.stacks) || !isAboutName && !a.hasWrongName(cmd, docker, args, known) {
		return err
	}
	return fmt.Errorf("%w\nProject %s has these services: %s", err, source.Name, strings.Join(slices.Sorted(maps.Keys(known.short)), ", "))
}

// hasWrongName reports whether a name among the arguments means nothing to the command, not even as an ID.
func (a serviceArgs) hasWrongName(cmd *cobra.Command, docker command.Cli, args []string, known *deployedNames) bool {
	for i, arg := range args {
		end := strings.LastIndex(arg, a.before)
		if !a.isName(i) || end < 0 || known.isExact(arg[:end], a.stacks) || a.hasOther != nil && a.hasOther(cmd, docker, arg) {
			continue
		}
		if _, _, err := docker.Client().ServiceInspectWithRaw(cmd.Context(), arg[:end], swarm.ServiceInspectOptions{}); errdefs.IsNotFound(err) {
			return true
		}
	}
	return false
}

func (a serviceArgs) isName(position int) bool {
	return position == a.skip || position > a.skip && !a.single
}

// expand replaces the short names among the arguments.
func (a serviceArgs) expand(cmd *cobra.Command, docker command.Cli, args []string) ([]string, error) {
	if len(args) <= a.skip {
		return args, nil
	}
	source := projectHere()
	if source == nil {
		return args, nil
	}
	var known *deployedNames
	expanded := slices.Clone(args)
	for i, arg := range args {
		end := strings.LastIndex(arg, a.before) // of "", the length
		if !a.isName(i) || end < 0 {
			continue
		}
		if known == nil {
			known = readNames(cmd.Context(), docker, source.Name)
		}
		full, isShort := known.short[arg[:end]]
		if !isShort || known.isExact(arg[:end], a.stacks) || a.hasOther != nil && a.hasOther(cmd, docker, arg) {
			continue
		}
		if a.effect == removes {
			return nil, fmt.Errorf("service %s not found: to remove the project's service, name it %s, or use 'satl compose down %[1]s'", arg, full)
		}
		expanded[i] = full + arg[end:]
	}
	if a.effect == changes && !slices.Equal(expanded, args) {
		p, _ := loadQuietly(cmd.Context(), source) // nil for a broken file, which must not prevent a rollback
		return expanded, checkSharedName(cmd.Context(), docker, source, p, false)
	}
	return expanded, nil
}

// projectHere returns the project that `satl compose` would use without flags, or nil.
func projectHere() *compose.Source {
	source, err := findQuietly(compose.Options{})
	if err != nil || !source.HasFile() { // the command does not need the file, so it need not be valid
		return nil
	}
	return source
}

// findQuietly finds a project without warnings, and leaves standard input alone.
func findQuietly(o compose.Options) (*compose.Source, error) {
	defer muteWarnings()()
	return o.Find(strings.NewReader(""))
}

// deployedNames are the names in a cluster.
type deployedNames struct {
	services, stacks []string
	short            map[string]string // the full names of a project's services, by those in its file
}

// namesTimeout limits the wait for a daemon that the command will report as silent anyway.
const namesTimeout = 10 * time.Second

// readNames returns no names if the daemon does not tell them. The command then reports why.
func readNames(ctx context.Context, docker command.Cli, project string) *deployedNames {
	ctx, cancel := context.WithTimeout(ctx, namesTimeout)
	defer cancel()
	n := &deployedNames{short: map[string]string{}}
	services, err := docker.Client().ServiceList(ctx, swarm.ServiceListOptions{})
	if err != nil { // a worker, and a manager without a leader, still have the status of their own tasks
		status, _ := apiclient.FetchStatus(ctx, docker, namesTimeout, nil)
		for _, d := range status.Services {
			labels := map[string]string{dockerlabel.Stack: d.Stack}
			services = append(services, swarm.Service{Spec: swarm.ServiceSpec{Annotations: swarm.Annotations{Name: d.Name, Labels: labels}}})
		}
	}
	for _, s := range services {
		n.services = append(n.services, s.Spec.Name)
		stack := s.Spec.Labels[dockerlabel.Stack]
		if stack == "" {
			continue
		}
		n.stacks = append(n.stacks, stack)
		if stack == project {
			n.short[deploy.Key(s.Spec)] = s.Spec.Name
		}
	}
	return n
}

// isExact reports whether a service has a name, or if stacks is set a stack. The daemon ignores the case of a service's.
func (n *deployedNames) isExact(name string, stacks bool) bool {
	return slices.ContainsFunc(n.services, func(s string) bool { return strings.EqualFold(s, name) }) || stacks && slices.Contains(n.stacks, name)
}

// completion offers the short names that the command accepts, and all full names.
func (a serviceArgs) completion(docker command.Cli) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if !a.isName(len(args)) {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		project := ""
		if source := projectHere(); source != nil && a.effect != removes {
			project = source.Name
		}
		known := readNames(cmd.Context(), docker, project)
		names := slices.AppendSeq(known.services, maps.Keys(known.short))
		if a.stacks {
			names = append(names, known.stacks...)
		}
		return offer(names, a.before, args, typed)
	}
}

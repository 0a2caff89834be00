// SPDX-License-Identifier: BSD-2-Clause

// Package labelflag defines the flags that set satld's labels on services and volumes.
package labelflag

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"satld/cmd/satl/internal/cmdtree"
	"satld/internal/model/policy"
	"satld/internal/model/route"
)

// Flag is a flag that sets one of satld's labels. The daemon reads only the labels,
// so the docker CLI and compose files can set everything that satl can.
type Flag struct {
	Name, Label string
	Service     bool   // sets a label of the service or volume, not of the service's containers
	kind        bool   // selects the kind of probe; a service has one probe
	value       string // name of the value in the help; "" for a boolean flag
	usage       string
}

const (
	labelHTTP    = "satl.health.http"
	labelInherit = "satl.health.inherit"
)

// Labels of services for which the cluster can have a default.
const (
	LabelNameVIP = "satl.dns.vip"
	LabelEject   = "satl.traffic.eject"
)

// Policy is the flag that chooses the defaults of a service, a deploy or a cluster.
var Policy = Flag{
	Name: "preset", Label: policy.Label, Service: true, value: "production|none",
	usage: "Choose the defaults: production for those of a Compose project, none for Swarm's",
}

// AddTo adds a flag with a value to a command that sets the label itself.
func (f Flag) AddTo(cmd *cobra.Command, value *Value) {
	value.TypeName = f.value
	cmd.Flags().Var(value, f.Name, f.usage)
}

// ServiceFlags are the label flags of services.
var ServiceFlags = withReadyFlags([]Flag{
	Policy,
	{Name: "route", Label: route.Label, Service: true, value: listType, usage: "Serve the service under these host names, each as [http://]HOST[/PATH], separated by commas"},
	{Name: "route-port", Label: route.LabelPort, value: "port", usage: "Container port for --route (default: that of the probe, or the only one that the image exposes or the task listens on)"},
	{Name: "health-http", Label: labelHTTP, kind: true, value: "path", usage: "Probe by HTTP: GET this path, such as /health"},
	{Name: "health-port", Label: labelHTTP + ".port", value: "port", usage: "Container port for --health-http or --health-https (default: that of the route, or the target of the first published port)"},
	{Name: "health-pass", Label: labelHTTP + ".pass", value: "codes", usage: "HTTP status codes that pass, such as 200-399"},
	{Name: "health-body", Label: labelHTTP + ".body", value: "text", usage: "Text that the body of the HTTP response must contain"},
	{Name: "health-body-regex", Label: labelHTTP + ".body-regex", value: "regexp", usage: "Regular expression that the body of the HTTP response must match"},
	{Name: "health-https", Label: labelHTTP + "s", kind: true, value: "path", usage: "Probe by HTTP over TLS: GET this path, with the options of --health-http"},
	{Name: "health-grpc", Label: "satl.health.grpc", kind: true, value: "port", usage: "Probe by gRPC's health check at this container port"},
	{Name: "health-grpc-service", Label: "satl.health.grpc.service", value: "name", usage: "Service that --health-grpc asks about (default: the whole server)"},
	{Name: "health-grpc-tls", Label: "satl.health.grpc.tls", usage: "Use TLS for --health-grpc"},
	{Name: "health-tls-ca", Label: "satl.health.tls.ca", value: "path", usage: "File in the container with the CA that verifies the task's certificate (default: not verified)"},
	{Name: "health-tls-server-name", Label: "satl.health.tls.server-name", value: "name", usage: "Server name that a probe over TLS sends and, with a CA, verifies"},
	{Name: "health-inherit", Label: labelInherit, kind: true, usage: "Probe by the HEALTHCHECK of the image; other --health options override its values"},
	{Name: "health-tcp", Label: "satl.health.tcp", kind: true, value: "port", usage: "Probe by TCP: connect to this container port"},
	{Name: "health-file", Label: "satl.health.file", kind: true, value: "path", usage: "Probe by status file: its path in the container"},
	{Name: "health-profile", Label: "satl.health.profile", value: "profile", usage: "Set of health settings: automatic, manual, gate or off"},
	{Name: "health-first", Label: "satl.health.first", value: "duration", usage: "Time from the start to the first probe"},
	{Name: "health-start-limit", Label: "satl.health.start-limit", value: "duration", usage: "Replace a task that does not pass within this time after its first probe"},
	{Name: "health-unroute-after", Label: "satl.health.unroute-after", value: "number|duration", usage: "Withdraw a task from traffic after this many failures in a row, or after failures for this time"},
	{Name: "health-replace-after", Label: "satl.health.replace-after", value: "number|duration", usage: "Replace a task after this many failures in a row, or after failures for this time"},
	{Name: "health-return-after", Label: "satl.health.return-after", value: "number", usage: "Passes in a row until a withdrawn task gets traffic again (default 1)"},
	{Name: "health-action", Label: "satl.health.action", value: "action", usage: "What to do with an unhealthy task: replace, unroute (only withdraw it from traffic) or none"},
	{Name: "platform", Label: "satl.platform", value: "platform", usage: "Platform of the image, such as linux/amd64 (default: the best one for each node)"},
	{Name: "stop-command", Label: "satl.stop.command", value: "command", usage: "Run a shell line, or a JSON array, in a task before its stop signal, within the grace period"},
	{Name: "drain", Label: "satl.traffic.drain", Service: true, value: "duration", usage: "Fixed time between withdrawal from traffic and the stop signal, instead of waiting for clients to leave"},
	{Name: "dns-vip", Label: LabelNameVIP, Service: true, usage: "Resolve the name of the service to its virtual IP instead of its tasks"},
	{Name: "eject", Label: LabelEject, Service: true, usage: "Move traffic away from a failing task within seconds, before its probe's verdict"},
	{Name: "keep-connections", Label: "satl.traffic.keep-connections", Service: true, usage: "Leave a withdrawn task its open connections"},
	{Name: "fail-open", Label: "satl.traffic.fail-open", Service: true, usage: "Send traffic to all running tasks while none is healthy"},
	{Name: "publish-proxy-protocol", Label: "satl.publish.proxy_protocol", Service: true, value: "version", usage: "Begin connections to published TCP ports with a PROXY protocol header (v2) that names the client"},
	{Name: "update-canaries", Label: "satl.update.canaries", Service: true, value: "number|all", usage: "Begin an update with this many new tasks beside the old ones, and hold until they are promoted"},
	{Name: "update-canary-traffic", Label: "satl.update.canary-traffic", Service: true, value: "share|none", usage: "Traffic that canaries get before their promotion (default: share)"},
	{Name: "update-promote-after", Label: "satl.update.promote-after", Service: true, value: "duration", usage: "Promote canaries that have passed every probe for this time (default: wait for 'satl service promote')"},
	{Name: "restart-max-delay", Label: "satl.restart.max-delay", Service: true, value: "duration", usage: "Double the restart delay with each failure in a row, up to this time"},
	{Name: "restart-reset-after", Label: "satl.restart.reset-after", Service: true, value: "duration", usage: "Return to the first restart delay once a task has run for this time (default 10m)"},
	{Name: "replace-parallelism", Label: "satl.health.replace-parallelism", Service: true, value: "number", usage: "Maximum number of unhealthy tasks replaced at a time (default: all)"},
	{Name: "health-requires", Label: "satl.health.requires", Service: true, value: "services", usage: "Do not count failures while one of these services, separated by commas, has no serving task"},
})

// VolumeFlags set labels of volumes.
var VolumeFlags = []Flag{
	{Name: "snapshots", Label: "satl.volume.snapshots", Service: true, value: "schedule", usage: "Take snapshots regularly, and how many to keep, such as hourly:24,daily:7"},
	{Name: "snapshots-before", Label: "satl.volume.snapshots.before", Service: true, value: "command", usage: "Run a shell command before each snapshot in the containers that use the volume"},
	{Name: "snapshots-after", Label: "satl.volume.snapshots.after", Service: true, value: "command", usage: "Run a shell command after each snapshot in the containers that use the volume"},
	{Name: "snapshots-timeout", Label: "satl.volume.snapshots.timeout", Service: true, value: "duration", usage: "Time limit of each of these commands (default 30s)"},
}

// Value is the value of a label flag. Its type is shown in the help.
type Value struct{ Text, TypeName string }

func (v *Value) String() string { return v.Text }

// listType is the type of a flag that may be repeated.
const listType = "list"

// Set implements pflag.Value.
func (v *Value) Set(text string) error {
	if v.TypeName == listType && v.Text != "" {
		text = v.Text + "," + text
	}
	v.Text = text
	return nil
}

// Type implements pflag.Value.
func (v *Value) Type() string { return v.TypeName }

// labelAliases maps labels to the other names that the daemon accepts for them. An update
// removes the label under all names.
var labelAliases = map[string][]string{
	labelHTTP + ".port":       {"satl.health.port", labelHTTP + "s.port"},
	labelHTTP + ".pass":       {"satl.health.pass", labelHTTP + "s.pass"},
	labelHTTP + ".body":       {labelHTTP + "s.body"},
	labelHTTP + ".body-regex": {labelHTTP + "s.body-regex"},
}

// AddServiceFlags adds the label flags to service create and service update.
func AddServiceFlags(root *cobra.Command, docker command.Cli) {
	for _, path := range []string{"service create", "service update"} {
		c := cmdtree.Find(root, path)
		Take(c, docker)
		takePortAddresses(c, docker)
	}
}

// AddVolumeFlags adds the label flags of volumes to the commands that create one.
func AddVolumeFlags(root *cobra.Command) {
	for _, path := range []string{"volume create", "volume import"} {
		c := cmdtree.Find(root, path)
		c.Flags().VisitAll(func(f *pflag.Flag) {
			f.Hidden = f.Hidden || f.Annotations["swarm"] != nil // of cluster volumes, which satld does not support
		})
		AddFlags(c, VolumeFlags)
		cmdtree.RunBefore(c, func(cmd *cobra.Command, _ []string) error { return translateCreate(cmd, VolumeFlags) })
	}
}

// AddFlags adds label flags to a command.
func AddFlags(c *cobra.Command, flags []Flag) {
	for _, f := range flags {
		if f.value == "" {
			c.Flags().Bool(f.Name, false, f.usage)
			continue
		}
		usage := f.usage
		if c.Name() == "update" {
			usage += `; "" removes it`
		}
		c.Flags().Var(&Value{TypeName: f.value}, f.Name, usage)
	}
}

// Take adds the label flags to a command, which translates them to docker's
// own flags before it runs.
func Take(c *cobra.Command, docker command.Cli) {
	AddFlags(c, ServiceFlags)
	cmdtree.RunBefore(c, func(cmd *cobra.Command, args []string) error {
		if err := checkOneProbe(cmd); err != nil {
			return err
		}
		if cmd.Name() == "update" {
			return translateUpdate(cmd, args, docker)
		}
		return translateCreate(cmd, ServiceFlags)
	})
}

// Given returns those of the label flags that are on the command line, with their values.
func Given(cmd *cobra.Command, flags []Flag) map[Flag]string {
	out := make(map[Flag]string)
	for _, f := range flags {
		if flag := cmd.Flags().Lookup(f.Name); flag != nil && flag.Changed {
			out[f] = flag.Value.String()
		}
	}
	return out
}

// translateCreate translates the label flags of a create to --label and
// --container-label.
func translateCreate(cmd *cobra.Command, flags []Flag) error {
	for f, value := range Given(cmd, flags) {
		if value == "" {
			continue
		}
		flag := "container-label"
		if f.Service {
			flag = "label"
		}
		if err := cmd.Flags().Set(flag, f.Label+"="+value); err != nil {
			return err
		}
	}
	return nil
}

// selects reports whether the flag, with this value, selects the kind of probe.
func (f Flag) selects(value string) bool {
	return f.kind && value != "" && (f.value != "" || value == "true")
}

// checkOneProbe returns an error if two flags select the kind of probe.
func checkOneProbe(cmd *cobra.Command) error {
	var kinds, ready []string
	for f, value := range Given(cmd, ServiceFlags) {
		switch {
		case !f.selects(value):
		case f.ofReadiness():
			ready = append(ready, "--"+f.Name)
		default:
			kinds = append(kinds, "--"+f.Name)
		}
	}
	if command, err := cmd.Flags().GetString("health-cmd"); err == nil && command != "" && !slices.Equal(kinds, []string{"--health-inherit"}) {
		kinds = append(kinds, "--health-cmd")
	}
	if len(ready) > 1 {
		slices.Sort(ready)
		return fmt.Errorf("%s: a service has one readiness probe", strings.Join(ready, " and "))
	}
	if len(kinds) > 1 {
		slices.Sort(kinds)
		return fmt.Errorf("%s: a service has one probe", strings.Join(kinds, " and "))
	}
	return nil
}

// translateUpdate translates the label flags of an update to flags that add and remove
// labels. A new kind of probe replaces the old one, a new profile or the image resets the
// timings to its own, and --no-healthcheck removes all health labels.
func translateUpdate(cmd *cobra.Command, args []string, docker command.Cli) error {
	flags := Given(cmd, ServiceFlags)
	off, _ := cmd.Flags().GetBool("no-healthcheck") // service update always has the flag
	line, _ := cmd.Flags().GetString("health-cmd")  // likewise
	if len(flags) == 0 && !off && line == "" || len(args) != 1 {
		return nil
	}
	service, _, err := docker.Client().ServiceInspectWithRaw(cmd.Context(), args[0], swarm.ServiceInspectOptions{})
	if err != nil {
		return err
	}
	var current map[string]string
	if c := service.Spec.TaskTemplate.ContainerSpec; c != nil {
		current = c.Labels
	}
	var errs []error
	set := func(flag, value string) { errs = append(errs, cmd.Flags().Set(flag, value)) }
	unset := func(flag, value string) {
		if !cmd.Flags().Changed(flag) {
			set(flag, value)
		}
	}
	for name := range current {
		if off && (strings.HasPrefix(name, HealthPrefix) || strings.HasPrefix(name, ReadyPrefix)) {
			set("container-label-rm", name)
		}
	}
	for _, label := range staleLabels(current, HealthPrefix+"cmd") {
		if line != "" && label != labelInherit { // a command may still inherit the image's timings
			set("container-label-rm", label)
		}
	}
	for f, value := range flags {
		add, remove := "container-label-add", "container-label-rm"
		if f.Service {
			add, remove = "label-add", "label-rm"
		}
		set(remove, f.Label)
		if _, ok := current[f.Label]; ok && f.Service { // satl.health.requires can be on both
			set("container-label-rm", f.Label)
		}
		for _, other := range f.aliases() {
			set(remove, other)
		}
		if value != "" {
			set(add, f.Label+"="+value)
		} else {
			for _, option := range serviceOptions[f.Label] {
				set(remove, option)
			}
		}
		if f.selects(value) {
			for _, label := range staleLabels(current, f.Label) {
				set("container-label-rm", label)
			}
			if !f.ofReadiness() {
				unset("health-cmd", "")
			}
		}
		if _, had := current[f.Label]; had && f.ofReadiness() && f.kind && value == "" && !selectsReadiness(flags) {
			for name := range current { // its timings need a probe
				if strings.HasPrefix(name, ReadyPrefix) {
					set("container-label-rm", name)
				}
			}
		}
		if f.Name == "health-profile" && value != "" && value != "docker" || f.Label == labelInherit && f.selects(value) && current[labelInherit] != value {
			for _, timing := range []string{"health-interval", "health-timeout", "health-start-period"} {
				unset(timing, "0s")
			}
			unset("health-retries", "0")
		}
	}
	return errors.Join(errs...)
}

// serviceOptions has the service labels that are refused without another one, by that.
var serviceOptions = map[string][]string{
	"satl.update.canaries":   {"satl.update.canary-traffic", "satl.update.promote-after"},
	"satl.restart.max-delay": {"satl.restart.reset-after"},
}

// probeOptions lists for each kind of probe the words that the labels of its options begin with.
var probeOptions = map[string][]string{
	"http":  {"http", "port", "pass", "header"},
	"https": {"https", "http", "port", "pass", "header", "tls"},
	"grpc":  {"grpc", "tls"},
	"tcp":   nil, "file": nil, "inherit": nil, "cmd": nil,
}

// staleLabels returns the current labels that belong to another kind of probe than the
// one that label selects.
func staleLabels(current map[string]string, label string) []string {
	dot := strings.LastIndex(label, ".") + 1
	prefix, kind := label[:dot], label[dot:]
	var out []string
	for name := range current {
		rest, ours := strings.CutPrefix(name, prefix)
		word, _, _ := strings.Cut(rest, ".")
		_, isKind := probeOptions[rest]
		isOption := slices.Contains(probeOptions["https"], word) || word == "grpc"
		if ours && name != label && (isKind || isOption && !slices.Contains(probeOptions[kind], word)) {
			out = append(out, name)
		}
	}
	return out
}

// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"satld/internal/model/preset"
)

// labelFlag is a flag that sets one of satld's labels. The daemon reads only the labels,
// so the docker CLI and compose files can set everything that satl can.
type labelFlag struct {
	name, label string
	service     bool   // sets a label of the service or volume, not of the service's containers
	kind        bool   // selects the kind of probe; a service has one probe
	value       string // name of the value in the help; "" for a boolean flag
	usage       string
}

const (
	labelHTTP    = "satl.health.http"
	labelInherit = "satl.health.inherit"

	presetUsage = "Use the recommended settings for all that is left unset, and never replace a task for being busy"
)

var labelFlags = withReadyFlags([]labelFlag{
	{name: "preset", label: preset.Label, service: true, value: "production|none", usage: presetUsage},
	{name: "health-http", label: labelHTTP, kind: true, value: "path", usage: "Probe by HTTP: GET this path, such as /health"},
	{name: "health-port", label: labelHTTP + ".port", value: "port", usage: "Container port for --health-http or --health-https (default: target of the first published port)"},
	{name: "health-pass", label: labelHTTP + ".pass", value: "codes", usage: "HTTP status codes that pass, such as 200-399"},
	{name: "health-body", label: labelHTTP + ".body", value: "text", usage: "Text that the body of the HTTP response must contain"},
	{name: "health-body-regex", label: labelHTTP + ".body-regex", value: "regexp", usage: "Regular expression that the body of the HTTP response must match"},
	{name: "health-https", label: labelHTTP + "s", kind: true, value: "path", usage: "Probe by HTTP over TLS: GET this path, with the options of --health-http"},
	{name: "health-grpc", label: "satl.health.grpc", kind: true, value: "port", usage: "Probe by gRPC's health check at this container port"},
	{name: "health-grpc-service", label: "satl.health.grpc.service", value: "name", usage: "Service that --health-grpc asks about (default: the whole server)"},
	{name: "health-grpc-tls", label: "satl.health.grpc.tls", usage: "Use TLS for --health-grpc"},
	{name: "health-tls-ca", label: "satl.health.tls.ca", value: "path", usage: "File in the container with the CA that verifies the task's certificate (default: not verified)"},
	{name: "health-tls-server-name", label: "satl.health.tls.server-name", value: "name", usage: "Server name that a probe over TLS sends and, with a CA, verifies"},
	{name: "health-inherit", label: labelInherit, kind: true, usage: "Probe by the HEALTHCHECK of the image; other --health options override its values"},
	{name: "health-tcp", label: "satl.health.tcp", kind: true, value: "port", usage: "Probe by TCP: connect to this container port"},
	{name: "health-file", label: "satl.health.file", kind: true, value: "path", usage: "Probe by status file: its path in the container"},
	{name: "health-profile", label: "satl.health.profile", value: "profile", usage: "Preset of health settings: automatic, manual, gate or off"},
	{name: "health-first", label: "satl.health.first", value: "duration", usage: "Time from the start to the first probe"},
	{name: "health-start-limit", label: "satl.health.start-limit", value: "duration", usage: "Replace a task that does not pass within this time after its first probe"},
	{name: "health-unroute-after", label: "satl.health.unroute-after", value: "number|duration", usage: "Withdraw a task from traffic after this many failures in a row, or after failures for this time"},
	{name: "health-replace-after", label: "satl.health.replace-after", value: "number|duration", usage: "Replace a task after this many failures in a row, or after failures for this time"},
	{name: "health-return-after", label: "satl.health.return-after", value: "number", usage: "Passes in a row until a withdrawn task gets traffic again (default 1)"},
	{name: "health-action", label: "satl.health.action", value: "action", usage: "What to do with an unhealthy task: replace, unroute (only withdraw it from traffic) or none"},
	{name: "platform", label: "satl.platform", value: "platform", usage: "Platform of the image, such as linux/amd64 (default: the best one for each node)"},
	{name: "stop-command", label: "satl.stop.command", value: "command", usage: "Run a shell line, or a JSON array, in a task before its stop signal, within the grace period"},
	{name: "drain", label: "satl.traffic.drain", service: true, value: "duration", usage: "Fixed time between withdrawal from traffic and the stop signal, instead of waiting for clients to leave"},
	{name: "dns-vip", label: labelNameVIP, service: true, usage: "Resolve the name of the service to its virtual IP instead of its tasks"},
	{name: "eject", label: labelEject, service: true, usage: "Move traffic away from a failing task within seconds, before its probe's verdict"},
	{name: "keep-connections", label: "satl.traffic.keep-connections", service: true, usage: "Leave a withdrawn task its open connections"},
	{name: "fail-open", label: "satl.traffic.fail-open", service: true, usage: "Send traffic to all running tasks while none is healthy"},
	{name: "publish-proxy-protocol", label: "satl.publish.proxy_protocol", service: true, value: "version", usage: "Begin connections to published TCP ports with a PROXY protocol header (v2) that names the client"},
	{name: "update-canaries", label: "satl.update.canaries", service: true, value: "number|all", usage: "Begin an update with this many new tasks beside the old ones, and hold until they are promoted"},
	{name: "update-canary-traffic", label: "satl.update.canary-traffic", service: true, value: "share|none", usage: "Traffic that canaries get before their promotion (default: share)"},
	{name: "update-promote-after", label: "satl.update.promote-after", service: true, value: "duration", usage: "Promote canaries that have passed every probe for this time (default: wait for 'satl service promote')"},
	{name: "restart-max-delay", label: "satl.restart.max-delay", service: true, value: "duration", usage: "Double the restart delay with each failure in a row, up to this time"},
	{name: "restart-reset-after", label: "satl.restart.reset-after", service: true, value: "duration", usage: "Return to the first restart delay once a task has run for this time (default 10m)"},
	{name: "replace-parallelism", label: "satl.health.replace-parallelism", service: true, value: "number", usage: "Maximum number of unhealthy tasks replaced at a time (default: all)"},
	{name: "health-requires", label: "satl.health.requires", service: true, value: "services", usage: "Do not count failures while one of these services, separated by commas, has no serving task"},
})

// volumeFlags set labels of volumes.
var volumeFlags = []labelFlag{
	{name: "snapshots", label: "satl.volume.snapshots", service: true, value: "schedule", usage: "Take snapshots regularly, and how many to keep, such as hourly:24,daily:7"},
	{name: "snapshots-before", label: "satl.volume.snapshots.before", service: true, value: "command", usage: "Run a shell command before each snapshot in the containers that use the volume"},
	{name: "snapshots-after", label: "satl.volume.snapshots.after", service: true, value: "command", usage: "Run a shell command after each snapshot in the containers that use the volume"},
	{name: "snapshots-timeout", label: "satl.volume.snapshots.timeout", service: true, value: "duration", usage: "Time limit of each of these commands (default 30s)"},
}

// labelValue is the value of a label flag. Its type is shown in the help.
type labelValue struct{ text, typ string }

func (v *labelValue) String() string        { return v.text }
func (v *labelValue) Set(text string) error { v.text = text; return nil }
func (v *labelValue) Type() string          { return v.typ }

// labelAliases maps labels to the other names that the daemon accepts for them. An update
// removes the label under all names.
var labelAliases = map[string][]string{
	labelHTTP + ".port":       {"satl.health.port", labelHTTP + "s.port"},
	labelHTTP + ".pass":       {"satl.health.pass", labelHTTP + "s.pass"},
	labelHTTP + ".body":       {labelHTTP + "s.body"},
	labelHTTP + ".body-regex": {labelHTTP + "s.body-regex"},
}

// addLabelFlags adds the label flags to service create and service update.
func addLabelFlags(root *cobra.Command, docker command.Cli) {
	for _, path := range []string{"service create", "service update"} {
		c := find(root, path)
		takeLabelFlags(c, docker)
		takePortAddresses(c, docker)
	}
}

// addVolumeFlags adds the label flags of volumes to the commands that create one.
func addVolumeFlags(root *cobra.Command) {
	for _, path := range []string{"volume create", "volume import"} {
		c := find(root, path)
		c.Flags().VisitAll(func(f *pflag.Flag) {
			f.Hidden = f.Hidden || f.Annotations["swarm"] != nil // of cluster volumes, which satld does not support
		})
		addFlags(c, volumeFlags)
		runBefore(c, func(cmd *cobra.Command, _ []string) error { return translateCreate(cmd, volumeFlags) })
	}
}

// addFlags adds label flags to a command.
func addFlags(c *cobra.Command, flags []labelFlag) {
	for _, f := range flags {
		if f.value == "" {
			c.Flags().Bool(f.name, false, f.usage)
			continue
		}
		usage := f.usage
		if c.Name() == "update" {
			usage += `; "" removes it`
		}
		c.Flags().Var(&labelValue{typ: f.value}, f.name, usage)
	}
}

// takeLabelFlags adds the label flags to a command, which translates them to docker's
// own flags before it runs.
func takeLabelFlags(c *cobra.Command, docker command.Cli) {
	addFlags(c, labelFlags)
	runBefore(c, func(cmd *cobra.Command, args []string) error {
		if err := checkOneProbe(cmd); err != nil {
			return err
		}
		if cmd.Name() == "update" {
			return translateUpdate(cmd, args, docker)
		}
		return translateCreate(cmd, labelFlags)
	})
}

// given returns those of the label flags that are on the command line, with their values.
func given(cmd *cobra.Command, flags []labelFlag) map[labelFlag]string {
	out := make(map[labelFlag]string)
	for _, f := range flags {
		if flag := cmd.Flags().Lookup(f.name); flag != nil && flag.Changed {
			out[f] = flag.Value.String()
		}
	}
	return out
}

// translateCreate translates the label flags of a create to --label and
// --container-label.
func translateCreate(cmd *cobra.Command, flags []labelFlag) error {
	for f, value := range given(cmd, flags) {
		if value == "" {
			continue
		}
		flag := "container-label"
		if f.service {
			flag = "label"
		}
		if err := cmd.Flags().Set(flag, f.label+"="+value); err != nil {
			return err
		}
	}
	return nil
}

// selects reports whether the flag, with this value, selects the kind of probe.
func (f labelFlag) selects(value string) bool {
	return f.kind && value != "" && (f.value != "" || value == "true")
}

// checkOneProbe returns an error if two flags select the kind of probe.
func checkOneProbe(cmd *cobra.Command) error {
	var kinds, ready []string
	for f, value := range given(cmd, labelFlags) {
		switch {
		case !f.selects(value):
		case f.ofReadiness():
			ready = append(ready, "--"+f.name)
		default:
			kinds = append(kinds, "--"+f.name)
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
	flags := given(cmd, labelFlags)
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
		if off && (strings.HasPrefix(name, healthPrefix) || strings.HasPrefix(name, readyPrefix)) {
			set("container-label-rm", name)
		}
	}
	for _, label := range staleLabels(current, healthPrefix+"cmd") {
		if line != "" && label != labelInherit { // a command may still inherit the image's timings
			set("container-label-rm", label)
		}
	}
	for f, value := range flags {
		add, remove := "container-label-add", "container-label-rm"
		if f.service {
			add, remove = "label-add", "label-rm"
		}
		set(remove, f.label)
		if _, ok := current[f.label]; ok && f.service { // satl.health.requires can be on both
			set("container-label-rm", f.label)
		}
		for _, other := range f.aliases() {
			set(remove, other)
		}
		if value != "" {
			set(add, f.label+"="+value)
		} else {
			for _, option := range serviceOptions[f.label] {
				set(remove, option)
			}
		}
		if f.selects(value) {
			for _, label := range staleLabels(current, f.label) {
				set("container-label-rm", label)
			}
			if !f.ofReadiness() {
				unset("health-cmd", "")
			}
		}
		if _, had := current[f.label]; had && f.ofReadiness() && f.kind && value == "" && !selectsReadiness(flags) {
			for name := range current { // its timings need a probe
				if strings.HasPrefix(name, readyPrefix) {
					set("container-label-rm", name)
				}
			}
		}
		if f.name == "health-profile" && value != "" && value != "docker" || f.label == labelInherit && f.selects(value) && current[labelInherit] != value {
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

// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"satld/cmd/satl/internal/cmdtree"
)

// flagGroup is a heading in the help of a command.
type flagGroup struct {
	heading string
	// flags has their names, in the order of the help. A name includes the flags that add words to it, unless a
	// longer name matches these: "env" has --env-file and --env-add.
	flags string
}

// serviceFlagGroups divides the flags of a service. The last group gets those that no other has.
var serviceFlagGroups = []flagGroup{
	{"Health", "health-http health-port health-tcp health-cmd health-start-period"},
	{"Common options", "name image replicas publish env mount secret config network force detach quiet format"},
	{"Other probes, and what passes", "health-https health-pass health-body health-grpc health-tls health-file health-inherit no-healthcheck"},
	{"Probe timing", "health-interval health-timeout health-retries health-first health-start health-profile"},
	{"Unhealthy tasks", "health-action health-unroute-after health-return-after health-replace-after replace-parallelism health-requires"},
	{"Readiness, a second probe that only decides on traffic", "ready-http ready-port ready-tcp ready-cmd ready"},
	{"Traffic", "eject fail-open drain keep-connections endpoint-mode dns-vip publish-proxy-protocol"},
	{"Updates and rollbacks", "update rollback wait-timeout"},
	{"Restarts and stops", "restart stop"},
	{"Placement and resources", "mode max-concurrent constraint placement-pref replicas-max-per-node platform limit reserve generic-resource"},
	{"Other options", ""},
}

// groupServiceFlags puts headings into the help of the commands that take the flags of a service.
func groupServiceFlags(root *cobra.Command, docker command.Cli) {
	cobra.AddTemplateFunc("groupedFlagUsages", func(c *cobra.Command) string {
		_, width := docker.Out().GetTtySize()
		return groupedFlagUsages(c.Flags(), int(cmp.Or(width, 80))-1)
	})
	usage := strings.Replace(root.UsageTemplate(), "\nOptions:\n{{ wrappedFlagUsages", "\n{{ groupedFlagUsages", 1)
	for _, path := range []string{"service create", "service update", "health explain", "health try"} {
		cmdtree.Find(root, path).SetUsageTemplate(usage)
	}
}

func groupedFlagUsages(flags *pflag.FlagSet, width int) string {
	byName := map[string][]*pflag.Flag{}
	flags.VisitAll(func(f *pflag.Flag) {
		name := nameInGroups(f.Name)
		byName[name] = append(byName[name], f)
	})
	var text strings.Builder
	for _, group := range serviceFlagGroups {
		var set pflag.FlagSet // unsorted
		for name := range strings.SplitSeq(group.flags, " ") {
			for _, f := range byName[name] {
				set.AddFlag(f)
			}
		}
		if set.HasAvailableFlags() {
			fmt.Fprintf(&text, "%s:\n%s\n", group.heading, set.FlagUsagesWrapped(width))
		}
	}
	return text.String()
}

// nameInGroups returns the longest name in serviceFlagGroups that includes a flag, or "".
func nameInGroups(flag string) (longest string) {
	for _, group := range serviceFlagGroups {
		for name := range strings.FieldsSeq(group.flags) {
			if strings.HasPrefix(flag+"-", name+"-") && len(name) > len(longest) {
				longest = name
			}
		}
	}
	return longest
}

// SPDX-License-Identifier: BSD-2-Clause

// Package volume implements what `satl volume` adds to docker's commands, such as snapshots and moves.
package volume

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/formatter"
	"github.com/docker/cli/cli/command/inspect"
	"github.com/docker/cli/opts"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/swarm"
	volumetypes "github.com/docker/docker/api/types/volume"
	units "github.com/docker/go-units"
	"github.com/spf13/cobra"

	"satld/api/satl"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/labelflag"
	"satld/cmd/satl/internal/output"
	"satld/internal/host/display"
	"satld/internal/model/diskspace"
	"satld/internal/model/volumeapi"
)

// AddCommands adds satl's own commands to `satl volume`.
func AddCommands(root *cobra.Command, docker command.Cli) {
	cmdtree.Find(root, "volume").AddCommand(
		newVolumeList(docker), newVolumeUpdate(docker),
		newSnapshot(docker), newSnapshots(docker), newRemoveSnapshot(docker), newClone(docker),
		newRollback(docker), newMove(docker), newVolumeExport(docker), newVolumeImport(docker),
	)
	addNodeFlags(root, docker)
	labelflag.AddVolumeFlags(root)
}

// addNodeFlags lets docker's commands about existing volumes find them on all nodes.
func addNodeFlags(root *cobra.Command, docker command.Cli) {
	rm := cmdtree.Find(root, "volume rm")
	rmNode := nodeFlag(rm)
	rm.RunE = func(cmd *cobra.Command, args []string) error {
		query := url.Values{}
		if force, _ := cmd.Flags().GetBool("force"); force { // volume rm always has the flag
			query.Set("force", "1")
		}
		return output.ForEachName(docker.Out(), args, func(name string) error {
			return apiclient.Call(cmd.Context(), docker, http.MethodDelete, volumePath(name, "", *rmNode, query), nil, nil)
		})
	}
	show := cmdtree.Find(root, "volume inspect")
	showNode := nodeFlag(show)
	show.RunE = func(cmd *cobra.Command, args []string) error {
		format, _ := cmd.Flags().GetString("format") // volume inspect always has the flag
		return inspect.Inspect(docker.Out(), args, format, func(name string) (any, []byte, error) {
			var v volumetypes.Volume
			err := apiclient.Call(cmd.Context(), docker, http.MethodGet, volumePath(name, "", *showNode, nil), nil, &v)
			return v, nil, err
		})
	}
}

// nodeFlag adds the flag --node to a command about one volume.
func nodeFlag(cmd *cobra.Command) *string {
	return cmd.Flags().String("node", "", "Node with the volume, if several nodes have one of this name")
}

// volumePath returns the path of a request about a volume. node may be empty.
func volumePath(name, rest, node string, query url.Values) string {
	if node != "" {
		if query == nil {
			query = url.Values{}
		}
		query.Set("node", node)
	}
	path := apiclient.ObjectPath("volumes", name, rest)
	if len(query) > 0 {
		path += "?" + query.Encode()
	}
	return path
}

const volumeTable = "table {{.Name}}\t{{.Node}}\t{{.Size}}\t{{.Users}}\t{{.Snapshots}}\t{{.LastSnapshot}}\t{{.Status}}"

var volumeHeader = formatter.SubHeaderContext{
	"Name": "NAME", "Node": "NODE", "Size": "SIZE", "Users": "USERS", "Snapshots": "SNAPSHOTS", "LastSnapshot": "LAST SNAPSHOT", "Status": "STATUS",
	"Driver": "DRIVER", "Storage": "STORAGE", "Labels": "LABELS", "CreatedAt": "CREATED AT",
	"Mountpoint": "MOUNTPOINT", "Scope": "SCOPE", "Links": "LINKS", "Group": "GROUP", "Availability": "AVAILABILITY",
}

// volumeRow has the fields of a volume for --format. They include all those of `docker volume ls`.
type volumeRow struct {
	output.Row
	Name, Node, Size, Users, Snapshots, LastSnapshot, Status string
	Driver, Storage, Labels, CreatedAt                       string
	Mountpoint, Scope, Links, Group, Availability            string

	labels map[string]string
}

// Label returns a label of the volume, for {{.Label "name"}}.
func (r volumeRow) Label(name string) string { return r.labels[name] }

// newVolumeList returns `satl volume ls`.
func newVolumeList(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "ls [OPTIONS]",
		Aliases: []string{"list"},
		Short:   "List the volumes of all nodes, and the tasks that wait for one",
		Long: `List the volumes of all nodes, and the tasks that wait for one.

A worker only knows its own volumes: use a manager to see all.`,
		Args: cli.NoArgs,
	}
	filter := opts.NewFilterOpt()
	cmd.Flags().VarP(&filter, "filter", "f", "Filter by name, label, driver, node, or dangling=true for unused volumes")
	quiet := cmd.Flags().BoolP("quiet", "q", false, "Only display volume names")
	noTrunc := cmd.Flags().Bool("no-trunc", false, "Don't truncate output")
	cluster := cmd.Flags().Bool("cluster", false, "Only display cluster (CSI) volumes, which satld does not have")
	format := output.RowFormatFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *cluster {
			return listClusterVolumes(cmd.Context(), docker, filter.Value(), *format, *quiet)
		}
		matches, err := volumeFilter(filter.Value())
		if err != nil {
			return err
		}
		var volumes []volumeapi.Volume
		if err := apiclient.Call(cmd.Context(), docker, http.MethodGet, "/volumes", nil, &volumes); err != nil {
			return err
		}
		if s := docker.ServerInfo().SwarmStatus; s != nil && s.NodeState == swarm.LocalNodeStateActive && !s.ControlAvailable {
			fmt.Fprintln(docker.Err(), "this node is a worker: only its own volumes are shown")
		}
		volumes = slices.DeleteFunc(volumes, func(v volumeapi.Volume) bool { return !matches(v) })
		var rows []volumeRow
		for _, v := range volumes {
			rows = append(rows, newVolumeRow(v, *noTrunc, time.Now()))
		}
		*format = cmp.Or(*format, docker.ConfigFile().VolumesFormat)
		if *format == formatter.RawFormatKey {
			*format = string(formatter.NewVolumeFormat(*format, *quiet))
		} else if *quiet {
			*format = "{{.Name}}"
		}
		if *format != "" {
			return output.PrintRows(docker.Out(), *format, volumeTable, volumeHeader, rows)
		}
		if err := printVolumes(docker.Out(), rows, *noTrunc); err != nil {
			return err
		}
		for _, v := range volumes {
			isReason := func(w volumeapi.VolumeWaiter) bool { return w.Reason == v.Problem }
			if v.Problem != "" && !slices.ContainsFunc(v.Waiting, isReason) {
				fmt.Fprintf(docker.Err(), "%s: %s\n", v.Name, output.Printable(v.Problem))
			}
			for _, w := range v.Warnings {
				fmt.Fprintf(docker.Err(), "%s: %s\n", v.Name, output.Printable(w))
			}
			for _, w := range v.Waiting {
				output.PrintLine(docker.Err(), "%s waits for %s: %s", w.Name, v.Name, w.Reason)
			}
		}
		return nil
	}
	return cmd
}

// printVolumes prints the usual table, which fits a terminal unless noTrunc is set.
func printVolumes(out io.Writer, rows []volumeRow, noTrunc bool) error {
	table := output.NewTable("NAME", "NODE", "SIZE", "USERS", "SNAPSHOTS", "LAST SNAPSHOT", "STATUS")
	for _, r := range rows {
		table.Add(r.Name, r.Node, r.Size, r.Users, r.Snapshots, r.LastSnapshot, r.Status)
	}
	width := display.Of(out).Width()
	if noTrunc {
		width = 0
	}
	_, err := io.WriteString(out, table.DockerText(width, output.Below("LAST SNAPSHOT"), output.Drop("SNAPSHOTS"), output.WrapLast(),
		output.Below("USERS"), output.Below("STATUS"), output.Below("NODE"), output.Below("SIZE")))
	return err
}

// listClusterVolumes prints what `docker volume ls --cluster` does.
func listClusterVolumes(ctx context.Context, docker command.Cli, filter filters.Args, format string, quiet bool) error {
	list, err := docker.Client().VolumeList(ctx, volumetypes.ListOptions{Filters: filter})
	if err != nil {
		return err
	}
	format = cmp.Or(format, "table {{.Name}}\t{{.Group}}\t{{.Driver}}\t{{.Availability}}\t{{.Status}}")
	if quiet {
		format = formatter.TableFormatKey
	}
	return formatter.VolumeWrite(formatter.Context{Output: docker.Out(), Format: formatter.NewVolumeFormat(format, quiet)},
		slices.DeleteFunc(list.Volumes, func(v *volumetypes.Volume) bool { return v.ClusterVolume == nil }))
}

// volumeFilter returns a function that reports whether a volume matches the filters.
func volumeFilter(args filters.Args) (func(volumeapi.Volume) bool, error) {
	if err := args.Validate(map[string]bool{"dangling": true, "driver": true, "label": true, "name": true, "node": true}); err != nil {
		return nil, err
	}
	dangling, err := args.GetBoolOrDefault("dangling", false)
	if err != nil {
		return nil, err
	}
	return func(v volumeapi.Volume) bool {
		return args.Match("name", v.Name) && args.MatchKVList("label", v.Labels) && args.ExactMatch("driver", "local") &&
			(args.ExactMatch("node", v.Node) || args.ExactMatch("node", v.NodeID)) &&
			(!args.Contains("dangling") || dangling == (len(v.Users)+len(v.Waiting) == 0))
	}, nil
}

func newVolumeRow(v volumeapi.Volume, noTrunc bool, now time.Time) volumeRow {
	r := volumeRow{
		Name: v.Name, Node: cmp.Or(output.Printable(v.Node), "-"), Size: "-", Users: "-", Snapshots: fmt.Sprint(v.Snapshots), LastSnapshot: "-", Status: "ready",
		Driver: "local", Storage: v.Storage, CreatedAt: v.Created.Local().Format(time.DateTime), labels: v.Labels,
		Mountpoint: v.Mountpoint, Scope: "local", Links: fmt.Sprint(len(v.Users)), Group: "N/A", Availability: "N/A",
	}
	if v.Size >= 0 {
		r.Size = units.HumanSize(float64(v.Size))
	}
	if limit, err := units.RAMInBytes(v.Options["size"]); err == nil && limit > 0 {
		r.Size += " / " + units.HumanSize(float64(limit))
	}
	if len(v.Users) > 0 {
		var names []string
		for _, u := range v.Users {
			names = append(names, u.Name)
		}
		slices.Sort(names)
		names = slices.Compact(names) // a slot's earlier tasks have the same name
		r.Users = output.Clip(strings.Join(names, ", "), 40, noTrunc)
	}
	if v.Last != nil {
		r.LastSnapshot = units.HumanDuration(now.Sub(*v.Last)) + " ago"
	}
	switch {
	case v.Problem != "":
		r.Status = "unavailable"
	case len(v.Waiting) > 0:
		r.Status = output.Plural(len(v.Waiting), "task") + " waiting"
	case v.Space == diskspace.Full:
		r.Status = "full"
	case v.Space == diskspace.Low:
		r.Status = "almost full"
	case len(v.Warnings) > 0:
		r.Status = "warning"
	}
	var labels []string
	for name, value := range v.Labels {
		labels = append(labels, name+"="+value)
	}
	slices.Sort(labels)
	r.Labels = strings.Join(labels, ",")
	return r
}

// newVolumeUpdate returns `satl volume update`.
func newVolumeUpdate(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "update [OPTIONS] VOLUME",
		Short: "Change the size of a volume, its snapshot schedule, or other options and labels",
		Args:  cli.ExactArgs(1),
	}
	add, remove, options := opts.NewListOpts(opts.ValidateLabel), opts.NewListOpts(nil), opts.NewListOpts(nil)
	cmd.Flags().VarP(&options, "opt", "o", "Change a driver option, such as size=20G; size=0 removes the limit")
	cmd.Flags().Var(&add, "label-add", "Add or change a label")
	cmd.Flags().Var(&remove, "label-rm", "Remove a label")
	labelflag.AddFlags(cmd, labelflag.VolumeFlags)
	cmd.Flags().String("availability", "active", "Availability of a cluster (CSI) volume, which satld does not have")
	node := nodeFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("availability") {
			if err := apiclient.Call(cmd.Context(), docker, http.MethodGet, volumePath(args[0], "", *node, nil), nil, nil); err != nil {
				return err
			}
			return fmt.Errorf("cannot change the availability of %s: it is a local volume, and only cluster (CSI) volumes have one", args[0])
		}
		in := satl.UpdateVolume{AddLabels: opts.ConvertKVStringsToMap(add.GetSlice()), RemoveLabels: remove.GetSlice(), Options: opts.ConvertKVStringsToMap(options.GetSlice())}
		for f, value := range labelflag.Given(cmd, labelflag.VolumeFlags) {
			if value == "" {
				in.RemoveLabels = append(in.RemoveLabels, f.Label)
			} else {
				in.AddLabels[f.Label] = value
			}
		}
		if len(in.AddLabels)+len(in.RemoveLabels)+len(in.Options) == 0 {
			return fmt.Errorf("nothing to change: see '%s --help'", cmd.CommandPath())
		}
		if err := apiclient.Call(cmd.Context(), docker, http.MethodPost, volumePath(args[0], "/update", *node, nil), in, nil); err != nil {
			return err
		}
		fmt.Fprintln(docker.Out(), args[0])
		return nil
	}
	return cmd
}

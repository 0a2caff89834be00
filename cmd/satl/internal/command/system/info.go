// SPDX-License-Identifier: BSD-2-Clause

package system

import (
	"fmt"
	"runtime"
	"strings"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/formatter"
	cliflags "github.com/docker/cli/cli/flags"
	"github.com/docker/cli/templates"
	"github.com/docker/docker/api/types/system"
	units "github.com/docker/go-units"
	"github.com/spf13/cobra"
)

// infoTemplate has the format of `docker info`.
const infoTemplate = `Client: satl
 Version: {{.ClientInfo.Version}}

Server:
 Containers: {{.Containers}}
  Running: {{.ContainersRunning}}
  Paused: {{.ContainersPaused}}
  Stopped: {{.ContainersStopped}}
 Images: {{.Images}}
 Server Version: {{.ServerVersion}}
 Storage Driver: {{.Driver}}{{range .DriverStatus}}
  {{index . 0}}: {{index . 1}}{{end}}
 Logging Driver: {{.LoggingDriver}}
 Swarm: {{.Swarm.LocalNodeState}}{{if .Swarm.NodeID}}
  NodeID: {{.Swarm.NodeID}}{{with .Swarm.Error}}
  Error: {{.}}{{end}}
  Is Manager: {{.Swarm.ControlAvailable}}{{if .Swarm.Cluster}}
  ClusterID: {{.Swarm.Cluster.ID}}
  Managers: {{.Swarm.Managers}}
  Nodes: {{.Swarm.Nodes}}{{with .Swarm.Cluster.DefaultAddrPool}}
  Default Address Pool: {{join . " "}}{{end}}{{end}}
  Node Address: {{.Swarm.NodeAddr}}{{if .Swarm.RemoteManagers}}
  Manager Addresses:{{range .Swarm.RemoteManagers}}
   {{.Addr}}{{end}}{{end}}{{end}}
 Default Runtime: {{.DefaultRuntime}}
 Kernel Version: {{.KernelVersion}}
 Operating System: {{.OperatingSystem}}
 OSType: {{.OSType}}
 Architecture: {{.Architecture}}
 CPUs: {{.NCPU}}
 Total Memory: {{.ClientInfo.Memory}}
 Name: {{.Name}}
 ID: {{.ID}}
 Root Dir: {{.DockerRootDir}}
 Debug Mode: {{.Debug}}{{if .Labels}}
 Labels:{{range .Labels}}
  {{.}}{{end}}{{end}}{{with .RegistryConfig}}
 Insecure Registries:{{range .IndexConfigs}}{{if not .Secure}}
  {{.Name}}{{end}}{{end}}{{range .InsecureRegistryCIDRs}}
  {{.}}{{end}}{{with .Mirrors}}
 Registry Mirrors:{{range .}}
  {{.}}{{end}}{{end}}{{end}}{{with .DefaultAddressPools}}
 Default Address Pools:{{range .}}
   Base: {{.Base}}, Size: {{.Size}}{{end}}{{end}}`

// clientInfo describes the client in `satl info`.
type clientInfo struct {
	Version   string
	Platform  string
	GoVersion string
	Os        string
	Arch      string
	Memory    string `json:"-"` // of the server, formatted
}

// newInfo returns `satl info`. It replaces `docker info`, which would run all docker
// plugins that it finds.
func newInfo(docker command.Cli, version string) *cobra.Command {
	var format string
	cmd := &cobra.Command{
		Use:               "info [OPTIONS]",
		Short:             "Display system-wide information",
		Args:              cli.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{"category-top": "12", "aliases": "satl system info, satl info"},
		RunE:              func(cmd *cobra.Command, _ []string) error { return info(cmd, docker, version, format) },
	}
	cmd.Flags().StringVarP(&format, "format", "f", "", cliflags.InspectFormatHelp)
	return cmd
}

func info(cmd *cobra.Command, docker command.Cli, version, format string) error {
	switch format {
	case "":
		format = infoTemplate
	case formatter.JSONFormatKey:
		format = formatter.JSONFormat
	}
	tmpl, err := templates.Parse(format)
	if err != nil {
		return cli.StatusError{StatusCode: 64, Status: "template parsing error: " + err.Error()}
	}
	server, err := docker.Client().Info(cmd.Context())
	if err != nil {
		return err
	}
	var out strings.Builder
	if err := tmpl.Execute(&out, struct {
		ClientInfo clientInfo
		system.Info
	}{clientInfo{version, "satl", runtime.Version(), runtime.GOOS, runtime.GOARCH, units.BytesSize(float64(server.MemTotal))}, server}); err != nil {
		return fmt.Errorf("template: %w", err)
	}
	fmt.Fprintln(docker.Out(), out.String())
	for _, w := range server.Warnings {
		fmt.Fprintln(docker.Err(), w)
	}
	return nil
}

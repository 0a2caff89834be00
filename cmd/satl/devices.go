// SPDX-License-Identifier: BSD-2-Clause

package main

import "github.com/docker/cli/cli/command"

// unixDevices makes Docker's commands parse --device for a daemon on FreeBSD, which they would refuse as an
// "unknown server OS". Apart from that, they only ask whether the system is Windows.
type unixDevices struct{ *command.DockerCli }

// ServerInfo implements command.Cli.
func (c unixDevices) ServerInfo() command.ServerInfo {
	info := c.DockerCli.ServerInfo()
	if info.OSType == "freebsd" {
		info.OSType = "linux"
	}
	return info
}

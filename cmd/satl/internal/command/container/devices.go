// SPDX-License-Identifier: BSD-2-Clause

package container

import "github.com/docker/cli/cli/command"

// UnixDevices makes Docker's commands parse --device for a daemon on FreeBSD, which they would refuse as an
// "unknown server OS". Apart from that, they only ask whether the system is Windows.
type UnixDevices struct{ *command.DockerCli }

// ServerInfo implements command.Cli.
func (c UnixDevices) ServerInfo() command.ServerInfo {
	info := c.DockerCli.ServerInfo()
	if info.OSType == "freebsd" {
		info.OSType = "linux"
	}
	return info
}

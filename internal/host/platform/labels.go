// SPDX-License-Identifier: BSD-2-Clause

package platform

const (
	// ImageLabel is the container label of a service that selects the platform of its image:
	// "linux/amd64".
	ImageLabel = "satl.platform"
	// NodeLabel is the engine label in which a FreeBSD node reports all platforms that it can run,
	// preferred ones first: "freebsd/amd64 linux/amd64". SwarmKit knows only one of each node.
	NodeLabel = "satl.platforms"
	// FilterLabel is the engine label in which a node reports why its packet filter ignores satld's rules.
	FilterLabel = "satl.filter.problem"
	// TakenPortsLabel is the engine label in which a node reports the published ports that other processes
	// of its host have: "53/udp 8080/tcp 192.0.2.1:80/tcp".
	TakenPortsLabel = "satl.ports.taken"
)

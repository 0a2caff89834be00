// SPDX-License-Identifier: BSD-2-Clause

// Package dockerlabel names the labels by which Docker's clients group services and containers.
package dockerlabel

const (
	// Stack has the name of the stack that an object belongs to. `stack deploy` and `satl compose` set it.
	Stack = "com.docker.stack.namespace"
	// ComposeProject has the name of the project that Docker Compose has created an object for.
	ComposeProject = "com.docker.compose.project"
	// ComposeService has the name of a container's service in its Compose file.
	ComposeService = "com.docker.compose.service"
)

// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import "fmt"

// Kind is what a probe does.
type Kind int

const (
	// Exec runs a command inside the container. Exit code 0 passes.
	Exec Kind = iota
	// HTTP sends a GET request to the task's own address.
	HTTP
	// TCP opens a connection to the task's own address.
	TCP
	// File reads a status file that the task keeps up to date.
	File
	// HTTPS is HTTP over TLS.
	HTTPS
	// GRPC calls the health service of gRPC at the task's own address.
	GRPC
)

// String returns the kind's name.
func (k Kind) String() string { return name(k, "exec", "http", "tcp", "file", "https", "grpc") }

// Connects reports whether the probe opens a connection to a port of the task.
func (k Kind) Connects() bool { return k != Exec && k != File }

// isHTTP reports whether the probe sends a GET request.
func (k Kind) isHTTP() bool { return k == HTTP || k == HTTPS }

// Profile is a named set of settings. See docs/reference/health/profiles.md.
type Profile int

const (
	// Docker judges as Docker does. It is the default.
	Docker Profile = iota
	// Automatic has thresholds of its own for traffic and replacement, and
	// recommended timings.
	Automatic
	// Manual is another name for Automatic, for specs that set timings themselves.
	Manual
	// Gate demands a 200 within three minutes of the start, and then judges as
	// Docker does.
	Gate
	// Off runs no probe, except a TCP probe, which it judges as Automatic does.
	Off
)

// String returns the profile's name, as in the label.
func (p Profile) String() string { return name(p, profiles...) }

var profiles = []string{"docker", "automatic", "manual", "gate", "off"}

// Action is what follows when a task turns unhealthy.
type Action int

const (
	// Replace takes the task out of traffic and replaces it.
	Replace Action = iota
	// Unroute takes the task out of traffic until it passes again. It never
	// replaces a task that has passed once, but a limit on the start still holds.
	Unroute
	// None only shows the verdict, as Docker does.
	None
)

// String returns the action's name, as in the label.
func (a Action) String() string { return name(a, actions...) }

var actions = []string{"replace", "unroute", "none"}

// name returns the name of n, which is an index of names.
func name[N ~int](n N, names ...string) string {
	if n < 0 || int(n) >= len(names) {
		return fmt.Sprintf("%T(%d)", n, int(n))
	}
	return names[n]
}

// SPDX-License-Identifier: BSD-2-Clause

// Package reason has the one table of causes that travel as text: in the leader's notes on a task, or in the
// error of a library that has no type for it. Writers take the text from here. Only the one reader of a parser or of BuildKit has their words itself.
// What a node knows about a task is in package condition, and the status of an update in package rolloutstate.
//
// The texts never change: stores on disk hold them, and nodes of older releases send them.
package reason

import (
	"regexp"
	"strings"
)

// Reason is a cause that code branches on.
type Reason int

// The reasons that satld writes.
const (
	MemoryRefused      Reason = iota // a task of an earlier release failed because it could not get a lower memory limit
	BudgetExhausted                  // a task gets no successor; how the budget was spent and ")" follow
	NoAddressLeft                    // a NEW task waits for an address; the name of the network follows
	RateLimited                      // a registry has answered with status 429
	PortsBlocked                     // pf.conf blocks some published ports of a node; which, and the remedy, follow
	NoMatchingManifest               // a manifest list has no image for a node
	ContainerStopped                 // a task waits for a start, because a client has stopped its container
	OtherDigest                      // a node cannot get a pinned image, but has another one under its name
	Withdrawn                        // a task runs, but gets no traffic; why follows
	HiddenFile                       // a kept volume would hide a file of a task's image; its path follows
	AddressTaken                     // another machine on a LAN has the fixed address of a task; that machine follows

	// Of SwarmKit.

	SequenceConflict    // a write was based on an outdated version
	FingerprintMismatch // a join token is for another root certificate

	// Of other libraries.

	ConnectionFailed // gRPC could not connect, so it sent nothing
	Canceled         // BuildKit canceled a step
	PathEscapes      // os.Root refused a path
	MissingPort      // net.SplitHostPort found only a host
	UAPIPortInUse    // wireguard-go answered wgctrl with Linux's EADDRINUSE
	NoSpace          // a write failed with ENOSPC
	BadCertificate   // crypto/tls does not trust a server
)

// table has the text of each reason, and where in a message it stands.
var table = [...]struct {
	text  string
	match func(message, text string) bool
}{
	MemoryRefused:      {"cannot lower the memory limit of the running task: ", strings.HasPrefix},
	BudgetExhausted:    {"(restart budget exhausted: ", strings.Contains},
	NoAddressLeft:      {"no address is left in network ", strings.HasPrefix},
	RateLimited:        {"too many requests: ", strings.Contains},
	PortsBlocked:       {"pf drops connections to ", strings.HasPrefix},
	NoMatchingManifest: {"no matching manifest", strings.Contains},
	ContainerStopped:   {"withdrawn: its container was stopped", strings.HasPrefix},
	OtherDigest:        {"the digest differs: ", strings.Contains},
	Withdrawn:          {"withdrawn: ", strings.HasPrefix},
	HiddenFile:         {" has data, and would hide the image's new ", strings.Contains},
	AddressTaken:       {": Address already in use, by ", strings.Contains},

	SequenceConflict:    {"update out of sequence", strings.Contains},
	FingerprintMismatch: {"remote CA does not match fingerprint", strings.Contains},

	ConnectionFailed: {"connection error", strings.HasPrefix},
	Canceled:         {"context canceled", strings.HasSuffix},
	PathEscapes:      {"path escapes from parent", strings.Contains},
	MissingPort:      {"missing port", strings.Contains},
	UAPIPortInUse:    {"errno=-98", strings.HasSuffix},
	NoSpace:          {"no space left on device", strings.Contains},
	BadCertificate:   {"failed to verify certificate", strings.Contains},
}

// String returns the text that a writer puts into its message.
func (r Reason) String() string { return table[r].text }

// In reports whether a message gives this reason.
func (r Reason) In(message string) bool { return table[r].match(message, table[r].text) }

// Caused reports whether err is not nil and its message gives this reason.
func (r Reason) Caused(err error) bool { return err != nil && r.In(err.Error()) }

// OfPull returns why a pull has failed, if the message gives a reason other than the image's name, the login or the network.
func OfPull(message string) (r Reason, known bool) {
	for _, r := range []Reason{NoSpace, RateLimited, NoMatchingManifest, BadCertificate, OtherDigest} {
		if r.In(message) {
			return r, true
		}
	}
	return 0, false
}

// FilterWorks reports whether a node with this problem of its packet filter, or none, can serve. A blocked port must
// not cost it all its clients, and the operator may have closed that port on purpose.
func FilterWorks(problem string) bool { return problem == "" || PortsBlocked.In(problem) }

var composeKey = regexp.MustCompile(`services(?:\.[^.\s]+|\[\S+?\])\.([\w-]+)`)

// ComposeKey returns the key of a service that an error of compose-go is about, or "".
func ComposeKey(message string) string {
	if m := composeKey.FindStringSubmatch(message); m != nil {
		return m[1]
	}
	return ""
}

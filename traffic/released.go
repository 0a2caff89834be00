// SPDX-License-Identifier: BSD-2-Clause

package traffic

import "satld/traffic/redirect"

// This file keeps names of earlier releases.

// Member is the former name of Backend.
//
// Deprecated: use Backend.
type Member = Backend

// Port is the former name of redirect.Port.
//
// Deprecated: use redirect.Port.
type Port = redirect.Port

// Members is the former name of Backends.
//
// Deprecated: use Backends.
func (t *Table) Members() []Backend { return t.Backends() }

// Own is the former name of LocalBackends.
//
// Deprecated: use LocalBackends.
func (t *Table) Own() ([]Backend, <-chan struct{}) { return t.LocalBackends() }

// Software is what release 0.6.0 concluded from the names of a container's image and command.
//
// Deprecated: use Backend.ResolvesToReplica.
type Software struct {
	Image string `json:",omitzero"`
	Redis bool   `json:",omitzero"`
}

// Same reports whether release 0.6.0 takes both for peers.
func (s Software) Same(other Software) bool {
	return s.Redis && other.Redis || s.Image != "" && s.Image == other.Image
}

// WithReplicaName returns a service with ResolvesToReplica set. A node of release 0.6.0 ignores that field, so the
// service also gets the flag for which that node gives its Redis servers and Sentinels the same answers.
func (b Backend) WithReplicaName() Backend {
	b.ResolvesToReplica, b.Software.Redis = true, true
	return b
}

// hasReplicaName reads what WithReplicaName writes, and what a manager of release 0.6.0 writes for Redis.
func (b Backend) hasReplicaName() bool { return b.ResolvesToReplica || b.Software.Redis }

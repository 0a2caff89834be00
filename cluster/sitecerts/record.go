// SPDX-License-Identifier: BSD-2-Clause

// Package sitecerts keeps a certificate for each host that a route serves over HTTPS, in the cluster's encrypted store.
//
// The Issuer runs on the leader, so the cluster orders each certificate once. The store also has its attempts, and the
// next leader therefore stays within the limits of the CA.
//
// Rules: docs/reference/routes.md.
package sitecerts

import (
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/route"
	"satld/internal/store/records"
)

// Kind is that of the resources that hold a Record.
const Kind = "satl.site-certificate"

const idPrefix = "site."

// Source is where a certificate comes from.
type Source string

// The sources. The store has these values.
const (
	FromACME    Source = "acme"
	FromCluster Source = "cluster"
	FromSecret  Source = "secret"
)

// Certificate is a chain with its key.
type Certificate struct {
	PEM                 []byte `json:",omitempty"`
	NotBefore, NotAfter time.Time
	Source              Source `json:",omitempty"`
	Origin              string `json:",omitempty"` // the URL of the CA's directory, or the name of the secret
}

// renewAt returns when two thirds of its life are over.
func (c Certificate) renewAt() time.Time { return c.NotAfter.Add(-c.NotAfter.Sub(c.NotBefore) / 3) }

// longestWarning bounds how long before its end a certificate counts as expiring.
const longestWarning = 14 * 24 * time.Hour

// WarnAt returns when so little of its life is left that it should have been replaced.
func (c Certificate) WarnAt() time.Time {
	return c.NotAfter.Add(-min(c.NotAfter.Sub(c.NotBefore)/6, longestWarning))
}

// Record is what the cluster knows about the certificate of a host.
type Record struct {
	Host string
	// Certificate is the one that gateways serve. It is empty until the first attempt to get one has ended.
	Certificate
	// Thumbprint is that of the cluster's ACME account. It is set while the host should get its certificate by ACME.
	Thumbprint string `json:",omitempty"`

	Orders       []time.Time `json:",omitempty"` // when those within orderWindow began, oldest first
	Failures     int         `json:",omitempty"` // in a row; an order counts as one until it has succeeded
	Failure      string      `json:",omitempty"` // why the last attempt has failed
	Unreached    bool        `json:",omitempty"` // the reason is that the CA has found no gateway under the name
	FailingSince time.Time   `json:",omitzero"`
	RetryAt      time.Time   `json:",omitzero"`
	Revision     uint64      `json:",omitempty"` // that of the host's services at the last order
}

// StandIn reports whether the cluster's CA has signed for a host that should have a certificate of a public one.
func (r Record) StandIn() bool { return r.Source == FromCluster && r.Thumbprint != "" }

// HostOf returns the host of a resource of Kind.
func HostOf(r *api.Resource) string { return strings.TrimPrefix(r.ID, idPrefix) }

// Get returns the record of a host, which is the zero value if there is none.
func Get(tx store.ReadTx, host string) (Record, error) { return records.Get[Record](tx, idPrefix+host) }

// ForGateway returns the certificates of those hosts that have a record.
func ForGateway(s *store.MemoryStore, hosts []string) (found map[string]route.Certificate, err error) {
	found = make(map[string]route.Certificate)
	s.View(func(tx store.ReadTx) {
		for _, host := range hosts {
			stored := store.GetResource(tx, idPrefix+host)
			if stored == nil {
				continue
			}
			var r Record
			if err = records.Decode(stored, &r); err != nil {
				return
			}
			found[host] = route.Certificate{Version: stored.Meta.Version.Index, PEM: r.PEM, Thumbprint: r.Thumbprint}
		}
	})
	return found, err
}

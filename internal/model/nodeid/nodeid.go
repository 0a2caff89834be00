// SPDX-License-Identifier: BSD-2-Clause

// Package nodeid has what nodes, the status and `satld doctor` say about a node's address and identity.
package nodeid

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/ca"
)

const (
	// ClonesLabel is the engine label with the addresses of the node's clones that run now, separated by commas.
	ClonesLabel = "satl.clones"
	// Unreachable is the message in the status of a node that is ready, but does not answer at its address.
	Unreachable = "not reachable at its advertised address"
)

// ParseCertificate returns a node's certificate, which is the first one in a PEM file.
func ParseCertificate(text []byte) (*x509.Certificate, error) {
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, errors.New("the certificate is not in PEM format")
	}
	return x509.ParseCertificate(block.Bytes)
}

// Expired says that the certificate of the named node has expired, and how the node returns. It returns "" until then.
func Expired(name string, cert *x509.Certificate, now time.Time) string {
	if !now.After(cert.NotAfter) {
		return ""
	}
	role, remove, caution := "worker", "satl node rm --force "+cert.Subject.CommonName, ""
	if slices.Contains(cert.Subject.OrganizationalUnit, ca.ManagerRole) {
		role = "manager"
		caution = fmt.Sprintf("If no manager leads, keep the store: run only `satl swarm init --force-new-cluster` on one of them. "+
			"Otherwise begin with `satl node demote %s` on the leader. ", cert.Subject.CommonName)
	}
	// The old node is removed last, because tasks wait for its volumes only until then.
	return fmt.Sprintf("the certificate of %s expired at %s. %sTo bring the node back with its volumes, run `satl swarm leave --force` on it, "+
		"and the command that `satl swarm join-token %s` prints on a manager. Only then run `%s` on a manager",
		name, cert.NotAfter.UTC().Format(time.RFC3339), caution, role, remove)
}

// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/moby/swarmkit/v2/ca"

	"satld/internal/model/nodeid"
)

// Problems returns what keeps this node out of its cluster, as far as the node itself knows.
func (n *Node) Problems() (lines []string) {
	m := n.current.Load()
	if m.cloneOf != "" {
		return []string{fmt.Sprintf("this machine is a clone of the node at %s, and runs no tasks. %s", m.cloneOf, m.cloneAdvice())}
	}
	if m.addressGone.Load() && len(m.record.get().peerHosts()) > 0 {
		lines = append(lines, fmt.Sprintf("this machine does not have its address %s, nor another one in that network: "+
			"check the network, or choose another one with satld's --advertise-addr", hostOf(m.advertise)))
	}
	expired, err := CertificateProblem(n.cfg.StateDir, time.Now())
	if err != nil {
		return append(lines, err.Error())
	}
	if expired != "" {
		lines = append(lines, expired)
	}
	return lines
}

// CertificateProblem says that the certificate in a state directory has expired, and what to do, or returns "".
func CertificateProblem(stateDir string, now time.Time) (string, error) {
	record, err := readRecord(recordPath(stateDir))
	if err != nil || len(record.Managers) == 0 {
		return "", err // the only manager renews its own certificate
	}
	text, err := os.ReadFile(ca.NewConfigPaths(dirsOf(stateDir).certificates).Node.Cert)
	if errors.Is(err, os.ErrNotExist) {
		return "", nil // the node is changing its cluster
	}
	var cert *x509.Certificate
	if err == nil {
		cert, err = nodeid.ParseCertificate(text)
	}
	if err != nil {
		return "", fmt.Errorf("read this node's certificate: %w", err)
	}
	return nodeid.Expired("this node", cert, now), nil
}

// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"slices"
	"time"

	"github.com/cloudflare/cfssl/helpers"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	"github.com/opencontainers/go-digest"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/internal/loop"
)

// clockPoll is how often a node whose clock is before its certificates looks at it again. A timer
// for the whole span would miss a step forward.
const clockPoll = 5 * time.Second

// validFrom returns when the last of a node's certificates becomes valid. It is zero if they
// cannot be read, which SwarmKit then reports.
func validFrom(paths *ca.SecurityConfigPaths) (from time.Time) {
	for _, path := range []string{paths.RootCA.Cert, paths.Node.Cert} {
		_, certs, err := readCertificates(path)
		if err != nil {
			return time.Time{}
		}
		if last := slices.MaxFunc(certs, func(a, b *x509.Certificate) int { return a.NotBefore.Compare(b.NotBefore) }); last.NotBefore.After(from) {
			from = last.NotBefore
		}
	}
	return from
}

func readCertificates(path string) (text []byte, certs []*x509.Certificate, err error) {
	if text, err = os.ReadFile(path); err != nil {
		return nil, nil, err
	}
	if certs, err = helpers.ParseCertificatesPEM(text); err == nil && len(certs) == 0 {
		err = errors.New("no certificate in " + path)
	}
	return text, certs, err
}

// loadEarly is like ca.GetLocalRootCA and ca.LoadSecurityConfig, but verifies the certificates as
// of a time in the future. A node needs them only to talk to others, which judge by their own clocks.
func loadEarly(paths *ca.SecurityConfigPaths, keys *ca.KeyReadWriter, at time.Time) (*ca.SecurityConfig, func() error, error) {
	text, roots, err := readCertificates(paths.RootCA.Cert)
	if err != nil {
		return nil, nil, err
	}
	root := ca.RootCA{Certs: text, Digest: digest.FromBytes(text), Pool: certificatePool(roots)}
	cert, key, err := keys.Read()
	if err != nil {
		return nil, nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, nil, err
	}
	chain, err := helpers.ParseCertificatesPEM(cert)
	if err != nil {
		return nil, nil, err
	}
	verified, err := chain[0].Verify(x509.VerifyOptions{Roots: root.Pool, Intermediates: certificatePool(chain[1:]), CurrentTime: at})
	if err != nil {
		return nil, nil, err
	}
	if len(verified[0]) < 2 {
		return nil, nil, errors.New("it is a root certificate")
	}
	issuer := verified[0][1]
	return ca.NewSecurityConfig(&root, keys, &pair, &ca.IssuerInfo{Subject: issuer.RawSubject, PublicKey: issuer.RawSubjectPublicKeyInfo})
}

func certificatePool(certs []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range certs {
		pool.AddCert(c)
	}
	return pool
}

// checkRootBegun returns an error while the clock is before the validity of a cluster's root.
func checkRootBegun(c *api.Cluster) error {
	roots, err := helpers.ParseCertificatesPEM(c.RootCA.CACert)
	if err != nil {
		return status.Errorf(codes.Internal, "read the cluster's root certificate: %v", err)
	}
	for _, root := range roots {
		if time.Now().Before(root.NotBefore) {
			return status.Errorf(codes.FailedPrecondition, "the cluster's root certificate is not valid before %s: check the leader's clock", root.NotBefore.Format(time.RFC3339))
		}
	}
	return nil
}

// awaitClock waits until the clock has reached a time, and reports whether it did before ctx ended.
func awaitClock(ctx context.Context, at time.Time) bool {
	for time.Now().Before(at) {
		if !loop.Sleep(ctx, clockPoll) {
			return false
		}
	}
	return true
}

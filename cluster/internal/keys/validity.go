// SPDX-License-Identifier: BSD-2-Clause

package keys

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/cloudflare/cfssl/csr"
	"github.com/cloudflare/cfssl/helpers"
	"github.com/cloudflare/cfssl/initca"
	"github.com/moby/swarmkit/v2/ca"
	"github.com/opencontainers/go-digest"
)

// ValidFrom returns when the last of a node's certificates becomes valid. It is zero if they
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

// foundingBackdate is how long before its creation a new cluster's certificates are valid. satld
// founds one at its first start, when the clock of a new machine may be off by a time zone.
const foundingBackdate = 24 * time.Hour

// createRoot creates the root of a new cluster. The certificates that it issues are valid for the
// given time, 0 being SwarmKit's default.
func createRoot(validity time.Duration) (ca.RootCA, error) {
	cert, _, key, err := initca.New(&csr.CertificateRequest{
		CN:         ca.DefaultRootCN,
		KeyRequest: &csr.KeyRequest{A: ca.RootKeyAlgo, S: ca.RootKeySize},
		CA:         &csr.CAConfig{Expiry: ca.RootCAExpiration, Backdate: foundingBackdate.String()},
	})
	if err != nil {
		return ca.RootCA{}, err
	}
	root, err := ca.NewRootCA(cert, cert, key, validity, nil)
	if err != nil {
		return root, err
	}
	signer, err := root.Signer()
	if err != nil {
		return root, err
	}
	// Renewal is due after half of the whole span, so short certificates would be due at once.
	if profile := signer.Policy().Default; profile.Expiry > 2*foundingBackdate {
		profile.Expiry += foundingBackdate - profile.Backdate
		profile.Backdate = foundingBackdate
	}
	return root, nil
}

// withCertificateAdvice adds to the error of reading a certificate what the operator can do.
func withCertificateAdvice(err error) error {
	var invalid x509.CertificateInvalidError
	if errors.As(err, &invalid) && invalid.Reason == x509.Expired {
		return fmt.Errorf("%w; check this machine's clock", err)
	}
	return fmt.Errorf("%w; restore the directory from a copy", err)
}

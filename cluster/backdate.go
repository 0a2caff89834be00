// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/cloudflare/cfssl/csr"
	"github.com/cloudflare/cfssl/initca"
	"github.com/moby/swarmkit/v2/ca"
)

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

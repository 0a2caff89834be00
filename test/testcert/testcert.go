// SPDX-License-Identifier: BSD-2-Clause

// Package testcert makes the certificates of TLS servers in tests.
package testcert

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"testing"
	"time"
)

// Cert is a certificate for one name, which can also sign others.
type Cert struct {
	tls.Certificate // with the chain of its issuers, except the root

	PEM, KeyPEM []byte
}

// New returns a certificate that expires after validFor, which may be negative. It is self-signed if issuer is nil.
func New(t testing.TB, name string, issuer *Cert, validFor time.Duration) *Cert {
	t.Helper()
	check := func(err error) {
		if err != nil {
			t.Fatalf("make a certificate for %s: %v", name, err)
		}
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, DNSNames: []string{name}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().AddDate(0, 0, -1), NotAfter: time.Now().Add(validFor),
	}
	signer := tls.Certificate{Leaf: template, PrivateKey: key}
	if issuer != nil {
		signer = issuer.Certificate
	}
	der, err := x509.CreateCertificate(rand.Reader, template, signer.Leaf, key.Public(), signer.PrivateKey)
	check(err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	check(err)
	c := &Cert{
		Certificate: tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key},
		PEM:         pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		KeyPEM:      pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}),
	}
	c.Leaf, err = x509.ParseCertificate(der)
	check(err)
	if signer.Leaf.Issuer.CommonName != signer.Leaf.Subject.CommonName {
		c.Certificate.Certificate = append(c.Certificate.Certificate, signer.Certificate...)
	}
	return c
}

// SPDX-License-Identifier: BSD-2-Clause

package sitecerts

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/mholt/acmez/v3/acme"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"golang.org/x/net/publicsuffix"

	"satld/internal/store/records"
)

const (
	authorityKind = "satl.site-authority"
	authorityID   = "site-authority"

	rootLife = 20 * 365 * 24 * time.Hour
	leafLife = 90 * 24 * time.Hour
	// backdating allows for clients whose clocks are slow.
	backdating = time.Hour
)

// storedAuthority has the cluster's keys for routes. The CA is not that of the nodes, so a browser that trusts it can
// be shown no certificate of a node, and it survives the rotation of theirs.
type storedAuthority struct {
	Root       []byte // the CA's certificate, in DER
	RootKey    []byte // in PKCS #8
	AccountKey []byte // of the ACME account, likewise
}

// authority is a storedAuthority that is ready for use.
type authority struct {
	root       *x509.Certificate
	rootKey    crypto.Signer
	account    acme.Account
	thumbprint string
}

// Root returns the certificate of the cluster's CA for routes in PEM, or nil before the first route with HTTPS.
func Root(tx store.ReadTx) ([]byte, error) {
	stored, err := records.Get[storedAuthority](tx, authorityID)
	if err != nil || stored.Root == nil {
		return nil, err
	}
	return encodeCertificate(stored.Root), nil
}

// openAuthority reads the cluster's keys, and creates them the first time.
func openAuthority(s *store.MemoryStore, now time.Time) (*authority, error) {
	var stored storedAuthority
	err := s.Update(func(tx store.Tx) (err error) {
		if stored, err = records.Get[storedAuthority](tx, authorityID); err != nil || stored.Root != nil {
			return err
		}
		if stored, err = newAuthority(now); err != nil {
			return err
		}
		return records.Put(tx, authorityKind, authorityID, stored)
	})
	if err != nil {
		return nil, fmt.Errorf("open the cluster's CA for routes: %w", err)
	}
	root, rootErr := x509.ParseCertificate(stored.Root)
	rootKey, rootKeyErr := parseKey(stored.RootKey)
	accountKey, accountErr := parseKey(stored.AccountKey)
	if err := errors.Join(rootErr, rootKeyErr, accountErr); err != nil {
		return nil, fmt.Errorf("read the cluster's CA for routes: %w", err)
	}
	a := &authority{root: root, rootKey: rootKey, account: acme.Account{PrivateKey: accountKey, TermsOfServiceAgreed: true}}
	a.thumbprint, err = a.account.Thumbprint()
	return a, err
}

func newAuthority(now time.Time) (stored storedAuthority, err error) {
	if _, stored.AccountKey, err = newKey(); err != nil {
		return stored, err
	}
	var key crypto.Signer
	if key, stored.RootKey, err = newKey(); err != nil {
		return stored, err
	}
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: "satld routes " + rand.Text()[:8]}, // a browser may trust those of several clusters
		NotBefore: now.Add(-backdating), NotAfter: now.Add(rootLife),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}
	stored.Root, err = x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	return stored, err
}

// sign returns a certificate of the cluster's CA.
func (a *authority) sign(host string, now time.Time) (Certificate, error) {
	key, keyDER, err := newKey()
	if err != nil {
		return Certificate{}, err
	}
	template := &x509.Certificate{
		NotBefore: now.Add(-backdating), NotAfter: now.Add(leafLife),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	if ip := net.ParseIP(host); ip != nil {
		template.IPAddresses = []net.IP{ip}
	} else {
		template.DNSNames = []string{host}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.root, key.Public(), a.rootKey)
	if err != nil {
		return Certificate{}, fmt.Errorf("sign a certificate for %s: %w", host, err)
	}
	return Certificate{PEM: withKey(encodeCertificate(der), keyDER), NotBefore: template.NotBefore, NotAfter: template.NotAfter, Source: FromCluster}, nil
}

// isPublic reports whether a public CA could sign a certificate for a host.
func isPublic(host string) bool {
	dot := strings.LastIndexByte(host, '.')
	if dot < 0 || net.ParseIP(host) != nil {
		return false
	}
	top := host[dot+1:]
	_, delegated := publicsuffix.PublicSuffix("name." + top) // some, such as za, are listed only with a second label
	_, listed := publicsuffix.PublicSuffix(host)
	return (delegated || listed) && top != "arpa" && top != "onion"
}

func newKey() (key crypto.Signer, der []byte, err error) {
	key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	der, err = x509.MarshalPKCS8PrivateKey(key)
	return key, der, err
}

func parseKey(der []byte) (crypto.Signer, error) {
	key, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, err
	}
	signer, ok := key.(crypto.Signer)
	if !ok {
		return nil, fmt.Errorf("a key of type %T cannot sign", key)
	}
	return signer, nil
}

func encodeCertificate(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

func withKey(chain, keyDER []byte) []byte {
	return slices.Concat(bytes.TrimSpace(chain), []byte("\n"), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
}

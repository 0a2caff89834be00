// SPDX-License-Identifier: BSD-2-Clause

// Package keys holds the keys of a node: its certificate, the keys of a manager's store, and the
// public keys of encrypted networks.
//
// Each manager encrypts its log and snapshots with a key of its own, below hashicorp/raft, so managers
// send each other the original. A new unlock key brings a new key for the store: the key file has
// both until the Keeper has encrypted everything again.
//
// For encrypted networks, each node reports its public keys and gets the others' with the directory.
// The Ring decides on the leader when they are replaced.
package keys

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/cloudflare/cfssl/csr"
	"github.com/cloudflare/cfssl/helpers"
	"github.com/cloudflare/cfssl/initca"
	"github.com/moby/swarmkit/v2/ca"
	swarmid "github.com/moby/swarmkit/v2/identity"
	"github.com/opencontainers/go-digest"

	"satld/internal/host/atomicfile"
)

// Identity is this node's certificate, signed by the cluster's root
// certificate. Its common name is the node's random ID and its organization the
// cluster's ID.
type Identity struct {
	Sec   *ca.SecurityConfig
	File  File
	Paths *ca.SecurityConfigPaths
	Close func() error

	ValidFrom time.Time // of the certificates that were read at the start
}

// NodeID returns the ID of this node.
func (i *Identity) NodeID() string { return i.Sec.ClientTLSCreds.NodeID() }

// ClusterID returns the ID of its cluster.
func (i *Identity) ClusterID() string { return i.Sec.ClientTLSCreds.Organization() }

// Manager reports whether the certificate is that of a manager.
func (i *Identity) Manager() bool { return i.Sec.ClientTLSCreds.Role() == ca.ManagerRole }

// OpenIdentity reads the certificates in dir. If fresh is true it creates a root certificate
// and a manager's certificate for a new cluster. A node that has lost its cluster's state
// keeps its ID. The new root issues certificates that are valid for the given time, 0 being SwarmKit's default.
//
// unlock are the unlock keys to try on a locked manager. The error is ErrLocked if none fits.
// OpenIdentity accepts an expired certificate, because a manager can renew its own, and one that
// is not valid yet, because the clock may have been set back.
func OpenIdentity(ctx context.Context, dir string, fresh bool, validity time.Duration, unlock [][]byte) (*Identity, error) {
	paths := ca.NewConfigPaths(dir)
	if fresh {
		return createIdentity(paths, NewFile(paths.Node, nil), validity)
	}
	from := validFrom(paths)
	unseeded, err := FileExists(paths.RootCA.Key) // SwarmKit loads this key only while the root is valid
	if err != nil {
		return nil, err
	}
	early := time.Now().Before(from) && !unseeded
	root, err := ca.GetLocalRootCA(paths.RootCA)
	if err != nil && !early {
		return nil, fmt.Errorf("read the cluster's root certificate in %s: %w", dir, withCertificateAdvice(err))
	}
	if err := removeUnfinished(dir); err != nil {
		return nil, err
	}
	keys, err := OpenFile(paths.Node, unlock)
	if err == ErrLocked {
		return nil, err
	}
	var sec *ca.SecurityConfig
	var cancel func() error
	if err == nil && early {
		sec, cancel, err = loadEarly(paths, keys.KeyReadWriter, from)
	} else if err == nil {
		sec, cancel, err = ca.LoadSecurityConfig(ctx, root, keys.KeyReadWriter, true)
	}
	if err != nil {
		return nil, fmt.Errorf("read this node's certificate in %s: %w", dir, withCertificateAdvice(err))
	}
	return &Identity{Sec: sec, File: keys, Paths: paths, Close: cancel, ValidFrom: from}, nil
}

func createIdentity(paths *ca.SecurityConfigPaths, keys File, validity time.Duration) (*Identity, error) {
	id, _, err := CertificateSubject(paths.Node.Cert)
	if err != nil {
		return nil, err
	}
	if id == "" {
		id = swarmid.NewID()
	}
	root, err := createRoot(validity)
	if err != nil {
		return nil, fmt.Errorf("create root certificate: %w", err)
	}
	// The root key belongs in the replicated store. Until seed has written it
	// there, it must survive a crash, even of the machine.
	signer, err := root.Signer()
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Dir(paths.RootCA.Key), 0o700); err != nil {
		return nil, err
	}
	if err := atomicfile.WriteDurably(paths.RootCA.Key, signer.Key, 0o600); err != nil {
		return nil, err
	}
	if err := ca.SaveRootCA(root, paths.RootCA); err != nil {
		return nil, err
	}
	pair, issuer, err := root.IssueAndSaveNewCertificates(keys, id, ca.ManagerRole, swarmid.NewID())
	if err != nil {
		return nil, fmt.Errorf("create this node's certificate: %w", err)
	}
	sec, cancel, err := ca.NewSecurityConfig(&root, keys.KeyReadWriter, pair, issuer)
	if err != nil {
		return nil, err
	}
	return &Identity{Sec: sec, File: keys, Paths: paths, Close: cancel}, nil
}

// RootKey returns the root's private key, or nil once only the store has it.
func (i *Identity) RootKey() []byte {
	signer, err := i.Sec.RootCA().Signer()
	if err != nil {
		return nil
	}
	return signer.Key
}

// ForgetRootKey removes the key's file once the store holds the key.
func (i *Identity) ForgetRootKey() error {
	err := os.Remove(i.Paths.RootCA.Key)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}

// PreserveCertificates copies the certificates of a cluster whose store is missing from dir to
// dir.CLUSTER. The store would be useless without them if it is found again.
func PreserveCertificates(dir string) error {
	paths := ca.NewConfigPaths(dir)
	_, cluster, err := CertificateSubject(paths.Node.Cert)
	if err != nil || cluster == "" {
		return err
	}
	// If dir has a root key, it already contains part of a new identity, and
	// the old one was preserved before.
	if begun, err := FileExists(paths.RootCA.Key); err != nil || begun {
		return err
	}
	kept := dir + "." + filepath.Base(cluster)
	if err := os.MkdirAll(kept, 0o700); err != nil {
		return err
	}
	for _, file := range []string{paths.RootCA.Cert, paths.Node.Cert, paths.Node.Key} {
		if err := atomicfile.LinkOld(file, filepath.Join(kept, filepath.Base(file))); err != nil {
			return err
		}
	}
	return atomicfile.SyncDir(kept)
}

// CertificateSubject returns the IDs of the node and the cluster in the
// certificate at path. They are "" if there is no valid certificate.
func CertificateSubject(path string) (node, cluster string, err error) {
	b, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return "", "", nil
	}
	if err != nil {
		return "", "", err
	}
	block, _ := pem.Decode(b)
	if block == nil {
		return "", "", nil
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil || len(cert.Subject.Organization) == 0 {
		return "", "", nil
	}
	return cert.Subject.CommonName, cert.Subject.Organization[0], nil
}

// PlaceholderIdentity returns an identity with this node's IDs that no other node accepts.
func PlaceholderIdentity(dir string) (*Identity, error) {
	paths := ca.NewConfigPaths(dir)
	node, cluster, err := CertificateSubject(paths.Node.Cert)
	if err != nil {
		return nil, err
	}
	root, err := ca.CreateRootCA(ca.DefaultRootCN)
	if err != nil {
		return nil, err
	}
	pair, issuer, err := root.IssueAndSaveNewCertificates(unsaved{}, node, ca.WorkerRole, cluster)
	if err != nil {
		return nil, err
	}
	sec, cancel, err := ca.NewSecurityConfig(&root, nil, pair, issuer)
	if err != nil {
		return nil, err
	}
	return &Identity{Sec: sec, Paths: paths, Close: cancel}, nil
}

// unsaved is a ca.KeyWriter that does not store certificates.
type unsaved struct{ ca.KeyWriter }

func (unsaved) Write(_, _ []byte, _ *ca.KEKData) error { return nil }

// FileExists reports whether there is a file or directory at path.
func FileExists(path string) (bool, error) {
	_, err := os.Stat(path)
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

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

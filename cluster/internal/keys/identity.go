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
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/moby/swarmkit/v2/ca"
	swarmid "github.com/moby/swarmkit/v2/identity"

	"satld/internal/atomicfile"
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

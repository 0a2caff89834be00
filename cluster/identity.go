// SPDX-License-Identifier: BSD-2-Clause

package cluster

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

// identity is this node's certificate, signed by the cluster's root
// certificate. Its common name is the node's random ID and its organization the
// cluster's ID.
type identity struct {
	sec   *ca.SecurityConfig
	keys  keyFile
	paths *ca.SecurityConfigPaths
	close func() error

	validFrom time.Time // of the certificates that were read at the start
}

func (i *identity) nodeID() string    { return i.sec.ClientTLSCreds.NodeID() }
func (i *identity) clusterID() string { return i.sec.ClientTLSCreds.Organization() }
func (i *identity) manager() bool     { return i.sec.ClientTLSCreds.Role() == ca.ManagerRole }

// openIdentity reads the certificates in dir. If fresh is true it creates a root certificate
// and a manager's certificate for a new cluster. A node that has lost its cluster's state
// keeps its ID. The new root issues certificates that are valid for the given time, 0 being SwarmKit's default.
//
// unlock are the unlock keys to try on a locked manager. The error is ErrLocked if none fits.
// openIdentity accepts an expired certificate, because a manager can renew its own, and one that
// is not valid yet, because the clock may have been set back.
func openIdentity(ctx context.Context, dir string, fresh bool, validity time.Duration, unlock [][]byte) (*identity, error) {
	paths := ca.NewConfigPaths(dir)
	if fresh {
		return createIdentity(paths, newKeyFile(paths.Node, nil), validity)
	}
	from := validFrom(paths)
	unseeded, err := fileExists(paths.RootCA.Key) // SwarmKit loads this key only while the root is valid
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
	keys, err := openKeyFile(paths.Node, unlock)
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
	return &identity{sec: sec, keys: keys, paths: paths, close: cancel, validFrom: from}, nil
}

func createIdentity(paths *ca.SecurityConfigPaths, keys keyFile, validity time.Duration) (*identity, error) {
	id, _, err := certificateSubject(paths.Node.Cert)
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
	return &identity{sec: sec, keys: keys, paths: paths, close: cancel}, nil
}

// rootKey returns the root's private key, or nil once only the store has it.
func (i *identity) rootKey() []byte {
	signer, err := i.sec.RootCA().Signer()
	if err != nil {
		return nil
	}
	return signer.Key
}

// forgetRootKey removes the key's file once the store holds the key.
func (i *identity) forgetRootKey() error {
	err := os.Remove(i.paths.RootCA.Key)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}

// preserveCertificates copies the certificates of a cluster whose store is missing from dir to
// dir.CLUSTER. The store would be useless without them if it is found again.
func preserveCertificates(dir string) error {
	paths := ca.NewConfigPaths(dir)
	_, cluster, err := certificateSubject(paths.Node.Cert)
	if err != nil || cluster == "" {
		return err
	}
	// If dir has a root key, it already contains part of a new identity, and
	// the old one was preserved before.
	if begun, err := fileExists(paths.RootCA.Key); err != nil || begun {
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

// certificateSubject returns the IDs of the node and the cluster in the
// certificate at path. They are "" if there is no valid certificate.
func certificateSubject(path string) (node, cluster string, err error) {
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

// SPDX-License-Identifier: BSD-2-Clause

package keys

import (
	"bytes"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/ca"
	"github.com/moby/swarmkit/v2/ca/keyutils"
	"github.com/moby/swarmkit/v2/manager/encryption"

	"satld/internal/host/atomicfile"
	"satld/raft"
)

// The file with this node's private key also has, as headers, the keys that encrypt a manager's
// store on the disk. With autolock, the cluster's unlock key encrypts all of them. The file is
// always replaced as a whole, so they match.

// ErrLocked is Docker's error for a manager that needs the unlock key.
var ErrLocked = errdefs.ErrUnavailable.WithMessage(`Swarm is encrypted and needs to be unlocked before it can be used. Please use "docker swarm unlock" to unlock it.`)

// storeKeysHeader has the keys of the store, the current one first.
const storeKeysHeader = "satl-store-keys"

// StoreKeys implements ca.PEMKeyHeaders.
type StoreKeys []raft.Key

// MarshalHeaders implements ca.PEMKeyHeaders.
func (s StoreKeys) MarshalHeaders(unlock ca.KEKData) (map[string]string, error) {
	if len(s) == 0 {
		return map[string]string{}, nil
	}
	var text []byte
	for _, k := range s {
		text = append(text, k[:]...)
	}
	var with encryption.Encrypter = encryption.NoopCrypter
	if unlock.KEK != nil {
		with, _ = encryption.Defaults(unlock.KEK, false)
	}
	b, err := encryption.Encrypt(text, with)
	return map[string]string{storeKeysHeader: base64.StdEncoding.EncodeToString(b)}, err
}

// UnmarshalHeaders implements ca.PEMKeyHeaders.
func (StoreKeys) UnmarshalHeaders(headers map[string]string, unlock ca.KEKData) (ca.PEMKeyHeaders, error) {
	value, ok := headers[storeKeysHeader]
	if !ok {
		return StoreKeys(nil), nil
	}
	b, err := base64.StdEncoding.DecodeString(value)
	if err != nil {
		return nil, fmt.Errorf("decode %s: %w", storeKeysHeader, err)
	}
	var with encryption.Decrypter = encryption.NoopCrypter
	if unlock.KEK != nil {
		_, with = encryption.Defaults(unlock.KEK, false)
	}
	if b, err = encryption.Decrypt(b, with); err != nil {
		return nil, ca.ErrInvalidKEK{Wrapped: err}
	}
	var s StoreKeys
	for k := range slices.Chunk(b, len(raft.Key{})) {
		if len(k) != len(raft.Key{}) {
			return nil, fmt.Errorf("decode %s: invalid length %d", storeKeysHeader, len(b))
		}
		s = append(s, raft.Key(k))
	}
	return s, nil
}

// UpdateKEK implements ca.PEMKeyHeaders. Each unlock key gets a new key for the store, because
// someone may have read the last one when it had another unlock key or none.
func (s StoreKeys) UpdateKEK(old, next ca.KEKData) ca.PEMKeyHeaders {
	if next.KEK == nil || bytes.Equal(old.KEK, next.KEK) {
		return s
	}
	return append(StoreKeys{raft.NewKey()}, s...)
}

// File is the file with this node's private key.
type File struct {
	*ca.KeyReadWriter
	dir string
}

// NewFile returns the key file at paths. unlock is nil if it is not encrypted.
func NewFile(paths ca.CertPaths, unlock []byte) File {
	return File{ca.NewKeyReadWriter(paths, unlock, StoreKeys(nil)), filepath.Dir(paths.Key)}
}

// OpenFile returns the key file at paths with the first of the unlock keys that opens it, if it
// needs one. The error is ErrLocked if none does.
func OpenFile(paths ca.CertPaths, unlock [][]byte) (File, error) {
	text, err := os.ReadFile(paths.Key)
	if err != nil {
		return File{}, err
	}
	block, _ := pem.Decode(text)
	if block == nil || !keyutils.IsEncryptedPEMBlock(block) {
		return NewFile(paths, nil), nil // reading it returns the error
	}
	for _, key := range unlock {
		if len(key) == 0 {
			continue
		}
		f := NewFile(paths, key)
		if _, _, err := f.Read(); !errors.As(err, new(ca.ErrInvalidKEK)) {
			return f, nil
		}
	}
	return File{}, ErrLocked
}

// UnlockKey returns the key that encrypts the file, or nil.
func (f File) UnlockKey() []byte {
	_, unlock := f.GetCurrentState()
	return unlock.KEK
}

// StoreKeys returns the keys of this manager's store. There are several while it is encrypted with
// a new one.
func (f File) StoreKeys() []raft.Key {
	h, _ := f.GetCurrentState()
	keys, _ := h.(StoreKeys)
	return keys
}

// SavedStoreKeys is like StoreKeys, but returns at least one key, and only keys that are on the disk.
func (f File) SavedStoreKeys() ([]raft.Key, error) {
	err := f.ViewAndUpdateHeaders(func(h ca.PEMKeyHeaders) (ca.PEMKeyHeaders, error) {
		if keys, ok := h.(StoreKeys); ok && len(keys) > 0 {
			return nil, errUnchanged
		}
		return StoreKeys{raft.NewKey()}, nil
	})
	if err != nil && !errors.Is(err, errUnchanged) {
		return nil, fmt.Errorf("create a key for the cluster's store: %w", err)
	}
	// SwarmKit, which also replaces the file, syncs only its content.
	if err := atomicfile.SyncDir(f.dir); err != nil {
		return nil, err
	}
	return f.StoreKeys(), nil
}

// DropStoreKeys removes keys of the store that are no longer needed.
func (f File) DropStoreKeys(old []raft.Key) error {
	err := f.ViewAndUpdateHeaders(func(h ca.PEMKeyHeaders) (ca.PEMKeyHeaders, error) {
		keys, _ := h.(StoreKeys)
		rest := slices.DeleteFunc(slices.Clone(keys), func(k raft.Key) bool { return slices.Contains(old, k) })
		if len(rest) == len(keys) {
			return nil, errUnchanged
		}
		return rest, nil
	})
	if errors.Is(err, errUnchanged) {
		return nil
	}
	return err
}

// WithoutStoreKeys returns a key file's text without the headers. It returns other text unchanged.
func WithoutStoreKeys(text []byte) []byte {
	block, _ := pem.Decode(text)
	if block == nil {
		return text
	}
	block.Headers = nil
	return pem.EncodeToMemory(block)
}

var errUnchanged = errors.New("unchanged")

// setUnlockKey encrypts the file with the cluster's unlock key, or decrypts it if that is nil. It
// ignores an older key than the file has: the store of a manager that starts can be behind.
func (f File) setUnlockKey(next ca.KEKData) (changed bool, err error) {
	err = f.ViewAndRotateKEK(func(now ca.KEKData, h ca.PEMKeyHeaders) (ca.KEKData, ca.PEMKeyHeaders, error) {
		if next.Version <= now.Version || bytes.Equal(next.KEK, now.KEK) {
			return now, h, errUnchanged
		}
		return next, h.UpdateKEK(now, next), nil
	})
	if errors.Is(err, errUnchanged) {
		return false, nil
	}
	if err != nil {
		err = errors.Join(err, removeUnfinished(f.dir)) // this is repeated until the disk has space
		return false, fmt.Errorf("encrypt this node's key with the unlock key: %w", err)
	}
	return true, nil
}

// removeUnfinished deletes the files that interrupted writes of SwarmKit have left among the certificates.
func removeUnfinished(dir string) error {
	files, err := os.ReadDir(dir)
	for _, f := range files {
		if strings.HasPrefix(f.Name(), ".tmp-") {
			err = errors.Join(err, os.Remove(filepath.Join(dir, f.Name())))
		}
	}
	return err
}

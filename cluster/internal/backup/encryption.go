// SPDX-License-Identifier: BSD-2-Clause

package backup

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"filippo.io/age"
)

const (
	ageMagic = "age-encryption.org/v1\n"
	// PassphraseCost is the cost of guessing a passphrase: deriving a key takes 64 MiB and a quarter
	// of a second.
	PassphraseCost = 16
	// UnlockKeyCost is lower, because unlock keys cannot be guessed.
	UnlockKeyCost = 10
)

// unencrypted is the writer of a backup without a passphrase.
type unencrypted struct{ io.Writer }

func (unencrypted) Close() error { return nil }

// Encrypt returns a writer that encrypts a backup, unless passphrase is "".
func Encrypt(w io.Writer, passphrase string, cost int) (io.WriteCloser, error) {
	if passphrase == "" {
		return unencrypted{w}, nil
	}
	to, err := age.NewScryptRecipient(passphrase)
	if err != nil {
		return nil, err
	}
	to.SetWorkFactor(cost)
	return age.Encrypt(w, to)
}

// Decrypt returns the content of a backup. It calls passphrase only if the backup is encrypted.
func Decrypt(r io.Reader, passphrase func() (string, error)) (io.Reader, error) {
	in := bufio.NewReader(r)
	if head, _ := in.Peek(len(ageMagic)); string(head) != ageMagic {
		return in, nil
	}
	text, err := passphrase()
	if err != nil {
		return nil, err
	}
	var with []age.Identity
	for _, form := range passphraseForms(text) {
		identity, err := age.NewScryptIdentity(form)
		if err != nil {
			return nil, fmt.Errorf("decrypt backup: %w", err)
		}
		with = append(with, identity)
	}
	content, err := age.Decrypt(in, with...)
	if len(with) == 0 || errors.As(err, new(*age.NoIdentityMatchError)) {
		return nil, errors.New("decrypt backup: wrong passphrase; with autolock, it is the unlock key that the cluster had at the time")
	}
	if err != nil {
		return nil, fmt.Errorf("decrypt backup: %w", err)
	}
	return content, nil
}

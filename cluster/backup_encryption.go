// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"filippo.io/age"
	"github.com/containerd/errdefs"
	"golang.org/x/text/unicode/norm"

	"satld/internal/textfile"
)

// Backups are encrypted with a passphrase, in the format of age (age-encryption.org/v1), whose
// program can read them too. With autolock, the default passphrase is the unlock key.

const (
	ageMagic = "age-encryption.org/v1\n"
	// These are the costs of guessing a passphrase. With the first one, deriving a key takes 64 MiB
	// and a quarter of a second. Unlock keys cannot be guessed.
	passphraseCost = 16
	unlockKeyCost  = 10
)

// errNoPassphrase is for a backup that would be encrypted with a key that no operator has.
var errNoPassphrase = errdefs.ErrInvalidArgument.WithMessage("the cluster has autolock, but its unlock key has not been read, so a backup " +
	"needs a passphrase: use `satl swarm backup --passphrase-file`, or run `satl swarm unlock-key` first")

// unencrypted is the writer of a backup without a passphrase.
type unencrypted struct{ io.Writer }

func (unencrypted) Close() error { return nil }

// encryptBackup returns a writer that encrypts a backup. "" selects the unlock key, or no
// encryption if the cluster has none.
func (n *Node) encryptBackup(w io.Writer, passphrase string) (io.WriteCloser, error) {
	cost := passphraseCost
	if passphrase == "" {
		var err error
		if passphrase, err = n.UnlockKey(); err != nil {
			return nil, err
		}
		if passphrase == "" {
			return unencrypted{w}, nil
		}
		if m := n.current.Load(); !clusterUnlockKey(m.store, m.id.clusterID()).read {
			return nil, errNoPassphrase
		}
		cost = unlockKeyCost
	}
	to, err := age.NewScryptRecipient(passphrase)
	if err != nil {
		return nil, err
	}
	to.SetWorkFactor(cost)
	return age.Encrypt(w, to)
}

// decryptBackup returns the content of a backup. It calls passphrase only if the backup is encrypted.
func decryptBackup(r io.Reader, passphrase func() (string, error)) (io.Reader, error) {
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
	if errors.As(err, new(*age.NoIdentityMatchError)) {
		return nil, errors.New("decrypt backup: wrong passphrase; with autolock, it is the unlock key that the cluster had at the time")
	}
	if err != nil {
		return nil, fmt.Errorf("decrypt backup: %w", err)
	}
	return content, nil
}

// passphraseForms returns what a backup may be encrypted with, the likeliest first. input is a typed
// passphrase, or the undecoded content of its file.
func passphraseForms(input string) (forms []string) {
	add := func(all ...string) {
		for _, form := range all {
			form = string([]rune(form))                                                                              // JSON replaced each invalid byte in this way
			if form != "" && !slices.Contains(forms, form) && (len(forms) == 0 || !strings.Contains(form, "\x00")) { // the API refuses NUL
				forms = append(forms, form)
			}
		}
	}
	// Earlier clients sent the bytes of a file's first line.
	undecoded := func(file string) string {
		line, _, _ := strings.Cut(file, "\n")
		return strings.TrimRight(line, "\r")
	}
	line, err := textfile.FirstLine([]byte(input))
	if err != nil { // they took files that are not text, too
		line = undecoded(input)
	}
	add(line, undecoded(input), norm.NFC.String(line), norm.NFD.String(line))
	add(input, strings.TrimRight(input, "\r\n")) // the API accepts line ends in a passphrase
	for _, end := range []string{"\r\n", "\n", ""} {
		add(line + end)
		for _, file := range textfile.Encodings(line + end) {
			add(undecoded(string(file)))
		}
	}
	return forms
}

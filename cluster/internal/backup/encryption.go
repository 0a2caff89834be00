// SPDX-License-Identifier: BSD-2-Clause

package backup

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"filippo.io/age"
	"golang.org/x/text/unicode/norm"

	"satld/internal/util/textfile"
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

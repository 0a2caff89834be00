// SPDX-License-Identifier: BSD-2-Clause

package backup

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"filippo.io/age"
)

// A backup opens with its passphrase file and with the typed passphrase, also if the client did not decode the file.
func TestPassphraseForms(t *testing.T) {
	for _, c := range []struct{ name, file, sent, typed string }{
		{"decoded", "w\xf6\r\nmore\r\n", "wö", "wö"},
		{"Windows-1252", "w\xf6\xdf\r\n", "w\ufffd\ufffd", "wöß"},
		{"byte order mark", "\ufeffwö\r\n", "\ufeffwö", "wö"},
		{"UTF-16, decoded", "\xfe\xff\x00w\x00\xf6\x00\r\x00\n", "wö", "wö"},
		{"UTF-16 without NUL in the line", "\xff\xfe\x34\x04\x30\x04\n\x00", "\ufffd\ufffd\x34\x04\x30\x04", "да"},
		{"Windows-1252 after a mark, decoded", "\xef\xbb\xbfw\xf6\x80\r\n", "wö€", "wö€"},
		{"Windows-1252 and CR, decoded", "w\xf6\rmore\r", "wö", "wö"},
		{"Windows-1252 in a later line", "wö\n\xf6\n", "wö", "wö"},
		{"UTF-16LE without a mark, decoded", "w\x00\xf6\x00\n\x4e\r\x00\n\x00", "wö上", "wö上"},
		{"UTF-16BE without a mark, decoded", "\x00w\x00o\x00\n", "wo", "wo"},
		{"random bytes, decoded", "\x9c\x01\xe9\n\x00", "œ\x01é", "œ\x01é"},
		{"decomposed", "wo\u0308\n", "wo\u0308", "wö"},
		{"random bytes", "\xff\xfe\x81\n\x01", "\ufffd\ufffd\ufffd", "\xff\xfe\x81"},
		{"a line end through the API", "wö\n", "wö\n", "wö"},
		{"two lines through the API", "a\nb\n", "a\nb", "a\nb"},
	} {
		to, err := age.NewScryptRecipient(c.sent)
		if err != nil {
			t.Fatal(err)
		}
		to.SetWorkFactor(1)
		var file bytes.Buffer
		w, err := age.Encrypt(&file, to)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(w, "state"); errors.Join(err, w.Close()) != nil {
			t.Fatal("cannot encrypt")
		}
		for input, want := range map[string]string{c.file: "state", c.typed: "state", "x" + c.typed: ""} {
			var got []byte
			r, err := Decrypt(bytes.NewReader(file.Bytes()), func() (string, error) { return input, nil })
			if err == nil {
				got, err = io.ReadAll(r)
			}
			if string(got) != want {
				t.Errorf("%s, opened with %q: %q, %v; want %q", c.name, input, got, err, want)
			}
		}
	}
}

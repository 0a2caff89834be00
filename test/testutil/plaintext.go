// SPDX-License-Identifier: BSD-2-Clause

package testutil

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// FindText returns the regular files below dir, also on mounted file systems, that contain a text as it
// is, in hex, or as part of something in base64. Files may be removed meanwhile. It leaves out
// the memory that FreeBSD mounts below dir, which Linux shows only to containers.
func FindText(t testing.TB, dir, text string) (found []string) {
	t.Helper()
	forms := [][]byte{[]byte(text), []byte(hex.EncodeToString([]byte(text))), []byte(strings.ToUpper(hex.EncodeToString([]byte(text))))}
	for skip := range 3 { // the position in the encoded bytes decides about the characters
		whole := text[skip : len(text)-(len(text)-skip)%3]
		forms = append(forms, []byte(base64.StdEncoding.EncodeToString([]byte(whole))), []byte(base64.URLEncoding.EncodeToString([]byte(whole))))
	}
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		for _, form := range forms {
			if bytes.Contains(content, form) && (!inJailMemory(path) || inJailMemory(dir)) {
				found = append(found, path)
				break
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// SPDX-License-Identifier: BSD-2-Clause

package program

import (
	"errors"
	"fmt"
	"io/fs"
	"testing"
)

func TestMask(t *testing.T) {
	failure := func(name string) error { return fmt.Errorf("exec: %q: stat %[1]s: %w", name, fs.ErrNotExist) }
	for name, shown := range map[string]string{
		"PGPASSWORD=x":      "PGPASSWORD=[masked]",
		`PW="a/b" pg_dump`:  "PW=[masked]",
		"mysql -phunter2\n": "mysql [masked]",
		"/usr/bin/pg_dump":  "/usr/bin/pg_dump",
	} {
		err := Mask(failure(name), []string{name, "file"})
		if want := failure(shown).Error(); err.Error() != want || !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("got %v, want %s with its cause", err, want)
		}
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// Labels of security modules stay as the host has set them. Other attributes of that namespace,
// such as Samba's ACLs, are data.
func TestLabelsStayOnTheirHost(t *testing.T) {
	needRoot(t)
	const ours, theirs = "system_u:object_r:var_lib_t:s0\x00", "system_u:object_r:etc_t:s0\x00"
	for _, label := range []string{"security.selinux", "security.SMACK64", "security.SMACK64EXEC", "security.apparmor"} {
		dir := t.TempDir()
		labelOf := func(name string) string {
			value := make([]byte, 256)
			n, _ := unix.Lgetxattr(filepath.Join(dir, name), label, value) // it may have none
			return string(value[:max(n, 0)])
		}
		to, err := os.Open(dir)
		if err != nil {
			t.Fatal(err)
		}
		defer to.Close()
		if err := unix.Setxattr(dir, label, []byte(ours), 0); err != nil {
			t.Skipf("SKIPPED: cannot set %s: %v", label, err)
		}
		data := map[string][]byte{"security.NTACL": []byte("acl")}
		for _, sent := range []map[string][]byte{data, {"security.NTACL": []byte("acl"), label: []byte(theirs)}} {
			err := WriteXattrs(to, sent, true)
			got, readErr := ReadXattrs(to)
			if err := errors.Join(err, readErr); err != nil || labelOf(".") != ours || !maps.EqualFunc(got, data, bytes.Equal) {
				t.Errorf("after writing %q: label %q, attributes %q, %v", sent, labelOf("."), got, err)
			}
		}
		archive := tarOf(t, file{Name: "f", PAX: map[string]string{xattrRecord + label: theirs}})
		if _, err := Unpack(dir, bytes.NewReader(archive), OverlayFormat); err != nil || labelOf("f") == theirs {
			t.Errorf("%s of an extracted file: %q, %v", label, labelOf("f"), err)
		}
	}
}

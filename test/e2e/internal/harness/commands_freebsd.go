// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"debug/elf"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// hostCommands are the commands of the base system that the tests use in containers.
const hostCommands = `awk cat chmod chown cp cut date dd echo env false find grep head hostname id kill ln ls mkdir mkfifo mv
	printf pwd readlink rm rmdir sed seq sh sleep sort stty tail tee test timeout touch tr true wc xargs yes`

// busyboxScripts stand in for commands of busybox that FreeBSD lacks, or has with other options.
var busyboxScripts = map[string]string{
	"busybox": `exec "$@"`,
	"usleep":  `exec sleep "$1e-6"`,
	"stat":    `format=$(echo "$2" | sed 's/%a/@%Mp%Lp/; s/%s/%z/'); shift 2; out=$(/libexec/stat -f "$format" "$@") && echo "$out" | sed -E 's/@0?//'`,
	"ping":    `exec /libexec/ping $(echo "$*" | sed 's/-W /-t /')`,
}

func (freeBSD) addCommands(root *imageRoot) error {
	root.dir("lib", 0o755)
	root.dir("libexec", 0o755)
	root.copy("libexec/ld-elf.so.1", "/libexec/ld-elf.so.1")
	for name, script := range busyboxScripts {
		root.file("bin/"+name, 0o755, []byte("#!/bin/sh\n"+script+"\n"))
	}
	for _, applet := range []string{"httpd", "nc", "nslookup", "setsid", "sha256sum", "wget"} {
		root.file("bin/"+applet, 0o755, []byte("#!/bin/sh\nexec /app "+applet+` "$@"`+"\n"))
	}
	libraries := map[string]bool{}
	for dir, names := range map[string]string{"bin/": hostCommands, "libexec/": "stat ping"} {
		for name := range strings.FieldsSeq(names) {
			path, err := exec.LookPath(name)
			if err != nil {
				return err
			}
			root.copy(dir+name, path)
			if err := addLibraries(root, path, libraries); err != nil {
				return fmt.Errorf("add the libraries of %s: %w", path, err)
			}
		}
	}
	return addUsers(root)
}

// addLibraries adds the libraries that a file needs, unless they are in added.
func addLibraries(root *imageRoot, path string, added map[string]bool) error {
	file, err := elf.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	names, err := file.ImportedLibraries()
	if err != nil {
		return err
	}
	for _, name := range names {
		if added[name] {
			continue
		}
		added[name] = true
		library := "/lib/" + name
		if _, err := os.Stat(library); err != nil {
			library = "/usr" + library
		}
		root.copy("lib/"+name, library)
		if err := addLibraries(root, library, added); err != nil {
			return err
		}
	}
	return nil
}

// addUsers adds the databases that libc reads instead of /etc/passwd.
func addUsers(root *imageRoot) error {
	master := filepath.Join(Scratch, "master.passwd")
	if err := os.WriteFile(master, []byte("root:*:0:0::0:0:root:/root:/bin/sh\nweb:*:1000:1000::0:0:web:/tmp:/bin/sh\n"), 0o600); err != nil {
		return err
	}
	if _, err := execute("pwd_mkdb", "-d", Scratch, master); err != nil {
		return err
	}
	for _, name := range []string{"pwd.db", "spwd.db"} {
		root.copy("etc/"+name, filepath.Join(Scratch, name))
	}
	return nil
}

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
	"ping":    `exec /libexec/ping $(echo "$*" | sed 's/-W */-t /')`,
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
	for dir, names := range map[string]string{"bin/": hostCommands, "libexec/": "stat ping"} {
		for name := range strings.FieldsSeq(names) {
			path, err := exec.LookPath(name)
			if err != nil {
				return err
			}
			if err := addLinked(root, dir+name, path); err != nil {
				return err
			}
		}
	}
	return addUsers(root)
}

// addLinked adds a program or library of the host under a name, with the libraries that it needs.
func addLinked(root *imageRoot, name, path string) error {
	if root.names[name] {
		return nil
	}
	root.copy(name, path)
	file, err := elf.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	libraries, err := file.ImportedLibraries()
	if err != nil {
		return err
	}
	for _, library := range libraries {
		if err := addLibrary(root, library); err != nil {
			return fmt.Errorf("add the libraries of %s: %w", path, err)
		}
	}
	return nil
}

func addLibrary(root *imageRoot, name string) error {
	for _, dir := range []string{"/lib/", "/usr/lib/", "/usr/local/lib/"} {
		if _, err := os.Stat(dir + name); err == nil {
			return addLinked(root, "lib/"+name, dir+name)
		}
	}
	return fmt.Errorf("%s is not installed", name)
}

// addUsers adds the databases that libc reads instead of /etc/passwd.
func addUsers(root *imageRoot) error {
	master := filepath.Join(Scratch, "master.passwd")
	const users = `root:*:0:0::0:0:root:/root:/bin/sh
postgres:*:770:770::0:0:postgres:/tmp:/bin/sh
web:*:1000:1000::0:0:web:/tmp:/bin/sh
`
	if err := os.WriteFile(master, []byte(users), 0o600); err != nil {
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

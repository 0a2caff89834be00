// SPDX-License-Identifier: BSD-2-Clause

package program

import (
	"cmp"
	"encoding/binary"
	"io"
	"io/fs"
	"path"
	"strings"
	"testing"
	"testing/fstest"
)

type mapFiles struct{ fstest.MapFS }

func (m mapFiles) Mode(name string) (fs.FileMode, error) {
	info, err := m.Stat(path.Clean(name)[1:])
	if err != nil {
		return 0, err
	}
	return info.Mode(), nil
}

func (m mapFiles) Open(name string) (io.ReadCloser, error) { return m.MapFS.Open(path.Clean(name)[1:]) }

// elf returns the beginning of a 64-bit binary.
func elf(abi byte, machine uint16, loader string) string {
	b, order := make([]byte, 120), binary.LittleEndian
	copy(b, []byte{0x7f, 'E', 'L', 'F', 2, 1, 1, abi})
	order.PutUint16(b[18:], machine)
	if loader != "" {
		b[32], b[54], b[56], b[64], b[72] = 64, 56, 1, 3, 120
	}
	return string(b) + loader + "\x00"
}

func containerWith(app string, mode fs.FileMode, os string) Container {
	static := &fstest.MapFile{Data: []byte(elf(map[string]byte{"freebsd": 9}[os], 62, "")), Mode: 0o755}
	return Container{OS: os, Arch: "amd64", Dir: "/srv", Files: mapFiles{fstest.MapFS{
		"bin/sh": static, "usr/bin/env": static, "usr/bin/perl": static, "usr/bin/wget": static, "lib/ld.so": static,
		"srv/app": {Data: []byte(app), Mode: mode}, "usr/bin/data": {Mode: 0o644},
	}}}
}

func TestInspect(t *testing.T) {
	const format, enoent = "exec /srv/app: exec format error", "exec /srv/app: no such file or directory"
	shell := func(command string) []string { return []string{"/bin/sh", "-c", command} }
	for _, c := range []struct {
		app    string
		mode   fs.FileMode
		os     string
		argv   []string
		code   int
		output string
		want   string
	}{
		{app: "#!/bin/sh\r\necho\r\n", want: "/srv/app has Windows line endings (CRLF)"},
		{app: "#!/usr/bin/env perl\r\n", want: "/srv/app has Windows line endings (CRLF)"},
		{app: "#!/bin/sh -e\r\n", want: "/srv/app has Windows line endings (CRLF)"},
		{app: "#!/usr/bin/perl -w\r\n"},
		{app: "echo\r\n", argv: []string{"sh", "app"}, want: "app has Windows line endings (CRLF)"},
		{app: "#!/bin/bash\n", want: "/srv/app needs the interpreter /bin/bash, which is not in the image"},
		{app: "#! /usr/bin/env python3\n", want: "/srv/app needs the interpreter python3, which is not in the image"},
		{app: "#!/srv/app\n"},
		{app: "#!/bin/sh\n", output: "cannot open /srv/data: Permission denied"},
		{app: "#!/bin/sh\n", mode: 0o644, want: "/srv/app is not executable (mode 0644)"},
		{app: "#!/bin/sh\n", mode: 0o700, output: "exec /srv/app: permission denied", want: "/srv/app is not executable (mode 0700)"},
		{app: "#!/bin/sh\n", mode: 0o700, output: "/srv/app: 3: cannot create /log: Permission denied"},
		{app: "\ufeff#!/bin/sh\n", output: format, want: "/srv/app begins with a byte order mark"},
		{app: "echo\n", output: format, want: "/srv/app is neither a binary nor a script that begins with #!"},
		{app: elf(0, 183, ""), output: format, want: "/srv/app is built for another processor (arm64)"},
		{app: elf(0, 183, ""), output: "an emulator runs it"},
		{app: elf(0, 62, "/lib/ld-musl-x86_64.so.1"), output: enoent, want: "/srv/app needs the dynamic loader /lib/ld-musl-x86_64.so.1, which is not in the image"},
		{app: elf(0, 62, "/lib/ld.so")},
		{app: elf(9, 62, ""), code: 139, want: "/srv/app is built for another operating system (FreeBSD)"},
		{app: elf(9, 62, ""), os: "freebsd"},
		{app: elf(0, 62, "/lib/ld.so"), os: "freebsd"},
		{app: elf(0, 62, "/lib/ld.so"), os: "freebsd", output: "Exec format error", want: "/srv/app is built for another operating system (Linux)"},
		{app: elf(9, 183, ""), os: "freebsd", output: "/srv/app: \x7fELF\x02\x01\x01: not found", want: "/srv/app is built for another processor (arm64)"},
		{app: elf(0, 62, ""), os: "freebsd", output: `/srv/app: 1: Syntax error: "(" unexpected`, want: "/srv/app is built for another operating system (Linux)"},
		{app: elf(0, 62, ""), os: "freebsd", output: `/srv/hook.sh: 1: Syntax error: "(" unexpected`},
		{app: "\xcf\xfa\xed\xfe" + strings.Repeat("\x00", 64), want: "/srv/app is built for another operating system (macOS)"},
		{argv: []string{"nginx"}, code: 3},
		{argv: []string{"nginx"}, code: -1, want: "nginx is not in the image"},
		{argv: []string{"data"}, want: "data is not executable (mode 0644)"},
		{argv: []string{"/srv"}, want: "/srv is not a regular file"},
		{argv: []string{"PGPASSWORD=hunter2", "pg_dump"}, code: -1, want: "PGPASSWORD=[masked] is given as the program"},
		{argv: []string{"PGPASSWORD=hunter2 pg_dump"}, code: -1, want: "PGPASSWORD=[masked] is given as the program"},
		{argv: []string{"redis-cli -a hunter2"}, code: -1, want: "redis-cli and its arguments are given as one word"},
		{argv: []string{"wget"}, code: 127, output: "wget: error while loading shared libraries: libz.so.1: cannot open shared object file", want: "a program needs the library libz.so.1, which is not found"},

		{app: "#!/bin/bash\n", argv: shell("./app || exit 1"), output: "/bin/sh: 1: ./app: not found", want: "./app needs the interpreter /bin/bash, which is not in the image"},
		{app: "#!/bin/bash\n", argv: shell("x"), code: 126, output: "sh: /srv/app: /bin/bash: bad interpreter: No such file or directory", want: "/srv/app needs the interpreter /bin/bash, which is not in the image"},
		{app: elf(0, 183, ""), argv: shell("x"), code: 126, output: "bash: line 1: /srv/app: cannot execute binary file: Exec format error", want: "/srv/app is built for another processor (arm64)"},
		{argv: shell("cd /bin && ./sh"), code: 127, output: "sh: ./sh: not found"},
		{argv: shell("curl -f localhost || exit 1"), output: "sh: curl: not found", want: "curl is not in the image"},
		{argv: shell("curl -f localhost || wget localhost"), output: "sh: curl: not found\nwget: server returned error: HTTP/1.1 404 Not Found"},
		{argv: shell("curl -f localhost || wget -q localhost || exit 1"), output: "sh: curl: not found"},
		{argv: shell("curl -f localhost || fetch localhost || exit 1"), output: "sh: curl: not found\nsh: fetch: not found", want: "fetch is not in the image"},
		{argv: shell("cat /run/ready"), output: "cat: /run/ready: No such file or directory"},
		{argv: shell("wget -O /usr/bin/data x"), output: "/usr/bin/data: Permission denied"},
	} {
		f := Failure{Argv: c.argv, ExitCode: cmp.Or(c.code, 1), Output: c.output}
		if f.Argv == nil {
			f.Argv = []string{"/srv/app"}
		}
		var got string
		if d := containerWith(c.app, cmp.Or(c.mode, 0o755), cmp.Or(c.os, "linux")).Inspect(f); d != nil {
			got, _ = d.Explain()
		}
		if got != c.want {
			t.Errorf("%.30q, %+v:\ngot  %q\nwant %q", c.app, f, got, c.want)
		}
	}
}

func FuzzInspect(f *testing.F) {
	f.Add(elf(0, 62, "/lib/ld.so"), "exec format error")
	f.Add("#!/usr/bin/env sh\r\n", "sh: x: not found")
	f.Fuzz(func(t *testing.T, app, output string) {
		d := containerWith(app, 0o755, "linux").Inspect(Failure{Argv: []string{"/srv/app"}, ExitCode: 127, Output: output})
		if d != nil && len(d.Program)+len(d.Detail) > 2*maxName {
			t.Errorf("%+v", d)
		}
	})
}

// SPDX-License-Identifier: BSD-2-Clause

// Command mkpackage builds the FreeBSD package from this tree and binaries
// built for FreeBSD:
//
//	go run ./scripts/mkpackage -version 1.2 -binaries DIR -out DIST
//
// It writes the installed tree to DIST/stage, its description for `pkg create
// -M DIST/+MANIFEST -r DIST/stage` to DIST/+MANIFEST, and the finished package
// for pkg-add(8) to DIST/satld-1.2.pkg. It needs neither FreeBSD nor pkg nor
// root. The same input gives the same bytes.
package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

func main() {
	var p pkg
	version := flag.String("version", "", "`version`, as printed by git describe")
	flag.StringVar(&p.source, "source", ".", "`directory` of this source tree")
	flag.StringVar(&p.binaries, "binaries", "", "`directory` with satld and satl for FreeBSD")
	flag.StringVar(&p.out, "out", "", "`directory` to write to")
	flag.StringVar(&p.arch, "arch", "amd64", "`machine`, as in GOARCH or pkg's ABI")
	flag.StringVar(&p.www, "www", "https://satld.example.org/", "`URL` of the project, which pkg requires")
	flag.StringVar(&p.maintainer, "maintainer", "root@localhost", "email `address` of the package's maintainer")
	epoch := flag.Int64("time", 0, "modification time of the files, in `seconds` since 1970")
	flag.Parse()
	p.version, p.time = pkgVersion(*version), time.Unix(*epoch, 0).UTC()
	if err := p.make(); err != nil {
		fmt.Fprintln(os.Stderr, "mkpackage:", err)
		os.Exit(1)
	}
	fmt.Println(p.file())
}

// pkg describes the package to build.
type pkg struct {
	source, binaries, out string

	version, arch, www, maintainer string
	time                           time.Time
}

// file returns the path of the package.
func (p pkg) file() string { return filepath.Join(p.out, "satld-"+p.version+".pkg") }

// stage returns the directory that holds the installed tree.
func (p pkg) stage() string { return filepath.Join(p.out, "stage") }

func (p pkg) make() error {
	if p.binaries == "" || p.out == "" {
		return fmt.Errorf("-binaries and -out are required")
	}
	staged, err := p.fill()
	if err != nil {
		return err
	}
	m, err := p.manifest(staged)
	if err != nil {
		return err
	}
	whole, compact, err := m.encode()
	if err != nil {
		return err
	}
	for name, data := range map[string]string{"+MANIFEST": whole, "+COMPACT_MANIFEST": compact} {
		if err := os.WriteFile(filepath.Join(p.out, name), []byte(data), 0o644); err != nil {
			return err
		}
	}
	return p.archive(staged, whole, compact)
}

var described = regexp.MustCompile(`^v?([0-9]+(?:\.[0-9]+)*)(?:-([0-9]+)-g([0-9a-f]+))?(-dirty)?$`)

// pkgVersion converts a version from git describe so that pkg-version(8) orders
// it correctly: without dashes, and with the number of commits after the tag as
// one more component. Without a tag the version is 0.
func pkgVersion(describe string) string {
	m := described.FindStringSubmatch(describe)
	if m == nil {
		clean := regexp.MustCompile(`[^a-z0-9]+`).ReplaceAllString(strings.ToLower(describe), ".")
		return strings.TrimRight("0.g"+strings.Trim(clean, "."), ".")
	}
	version := m[1]
	if m[2] != "" {
		version += "." + m[2] + ".g" + m[3]
	}
	if m[4] != "" {
		version += ".dirty"
	}
	return version
}

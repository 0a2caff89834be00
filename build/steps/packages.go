// SPDX-License-Identifier: BSD-2-Clause

package steps

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/moby/buildkit/executor"

	"satld/build/satlfile"
	"satld/internal/host/platform"
	"satld/internal/host/priority"
)

// install performs a PKG instruction: the host's pkg(8) installs packages below root, since minimal images do
// not have it. dir is for its downloads.
func install(ctx context.Context, root, dir string, packages satlfile.Packages, p executor.ProcessInfo) error {
	files, err := os.OpenRoot(root)
	if err != nil {
		return fmt.Errorf("opening root of build step: %w", err)
	}
	defer files.Close()
	abi := abiOption(files, packages)
	if abi == nil && p.Stderr != nil {
		fmt.Fprintln(p.Stderr, "WARNING: the image has no C library, so packages are for this host's FreeBSD; set PKG_ABI to choose another")
	}
	argv := priority.Lowered(append([]string{"pkg"}, pkgArgs(root, dir, abi, packages.Names)...))
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), "LC_ALL=C", "ASSUME_ALWAYS_YES=yes")
	cmd.Stdout, cmd.Stderr = writer(p.Stdout), writer(p.Stderr)
	// pkg starts scripts and downloads, which must not outlive the root.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
	err = cmd.Run()
	if exit := new(exec.ExitError); errors.As(err, &exit) && exit.Exited() {
		return exitError(exit.ExitCode(), nil)
	}
	if err != nil {
		return fmt.Errorf("installing packages: %w", errors.Join(context.Cause(ctx), err))
	}
	if err := removeCatalogs(files); err != nil {
		return fmt.Errorf("removing package catalogs: %w", err)
	}
	if err := writeHints(files); err != nil {
		return fmt.Errorf("writing library paths: %w", err)
	}
	return nil
}

// pkgArgs returns the arguments of pkg(8). It would read its configuration from the image, which could make it
// run code on the host, and keep its downloads there.
func pkgArgs(root, dir string, abi, names []string) []string {
	args := []string{
		"--config", "/usr/local/etc/pkg.conf", "--rootdir", root,
		"-o", "PKG_DBDIR=" + filepath.Join(root, "var/db/pkg"), "-o", "PKG_CACHEDIR=" + dir,
	}
	return slices.Concat(args, abi, []string{"install", "-y"}, names)
}

// abiOption returns the option of pkg(8) that selects the release of the packages, or nil if the image has no sign
// of its own. Without it, pkg takes the host's release for any image that lacks uname(1).
func abiOption(files *os.Root, p satlfile.Packages) []string {
	if p.ABI != "" {
		return []string{"-o", "ABI=" + p.ABI}
	}
	for _, name := range []string{"usr/bin/uname", "bin/sh", "lib/libc.so.7"} {
		if info, err := files.Stat(name); err == nil && info.Mode().IsRegular() {
			return []string{"-o", "ABI_FILE=" + filepath.Join(files.Name(), name)}
		}
	}
	return nil
}

// removeCatalogs removes what pkg knows about repositories. The list of installed packages stays.
func removeCatalogs(files *os.Root) error {
	const db = "var/db/pkg"
	old, err := fs.Glob(files.FS(), db+"/repo-*") // of pkg before 2.0
	for _, name := range append(old, db+"/repos") {
		err = errors.Join(err, files.RemoveAll(name))
	}
	return err
}

// writeHints tells ld-elf.so where the libraries of packages are. On a host, rc(8) does that with ldconfig(8) at
// each boot, but a jail runs no rc. The format is that of elf-hints.h, the directories are those of
// /etc/rc.d/ldconfig.
func writeHints(files *os.Root) error {
	dirs := []string{"/lib", "/usr/lib", "/usr/lib/compat", "/usr/local/lib", "/usr/local/lib/compat/pkg"}
	lists, err := fs.Glob(files.FS(), "usr/local/libdata/ldconfig/*")
	if err != nil {
		return err
	}
	for _, name := range lists {
		list, err := readList(files, name)
		if err != nil {
			return err
		}
		dirs = append(dirs, strings.Fields(string(list))...)
	}
	var found []string
	for _, dir := range dirs {
		info, err := files.Stat(strings.TrimLeft(dir, "/"))
		if err == nil && info.IsDir() && !slices.Contains(found, dir) {
			found = append(found, dir)
		}
	}
	list := strings.Join(found, ":")
	const magic, version, headerSize = 0x746e6845, 1, 128
	var b bytes.Buffer
	header := [headerSize / 4]uint32{magic, version, headerSize, uint32(len(list) + 1), 0, uint32(len(list))}
	if err := binary.Write(&b, binary.LittleEndian, header); err != nil {
		return err
	}
	b.WriteString(list + "\x00")
	if err := files.MkdirAll("var/run", 0o755); err != nil {
		return err
	}
	return files.WriteFile("var/run/ld-elf.so.hints", b.Bytes(), 0o444)
}

// maxList is the size in bytes of the longest list of library directories.
const maxList = 1 << 20

// readList reads a list of library directories. An image could have a named pipe or a device of the host there.
func readList(files *os.Root, name string) ([]byte, error) {
	if info, err := files.Stat(name); err == nil && (!info.Mode().IsRegular() || info.Size() > maxList) { // ReadFile reports other errors
		return nil, fmt.Errorf("/%s is not a regular file of at most %d bytes", name, maxList)
	}
	return files.ReadFile(name)
}

// checkPackages returns why a step cannot install packages.
func checkPackages(step Step) error {
	if platform.OS != "freebsd" {
		return errors.New("PKG installs FreeBSD packages, which is only possible on a FreeBSD node")
	}
	if step.OS != "" && step.OS != "freebsd" {
		return fmt.Errorf("PKG installs FreeBSD packages, but the image is for %s", step.OS)
	}
	return nil
}

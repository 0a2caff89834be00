// SPDX-License-Identifier: BSD-2-Clause

package program

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"syscall"
)

// Files are those of a container. Both methods follow links, within its root.
type Files interface {
	Mode(name string) (fs.FileMode, error)
	Open(name string) (io.ReadCloser, error)
}

// Container is where a command has run.
type Container struct {
	Files    Files
	Env      []string
	Dir      string // the working directory; "" is "/"
	OS, Arch string // of the node, as in GOOS and GOARCH
}

const (
	maxHead     = 64 << 10 // bytes that are read of a program
	maxName     = 200      // bytes of a name in a Defect
	maxDepth    = 4        // interpreters of interpreters
	defaultPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
)

var shells = []string{"sh", "ash", "bash", "dash", "ksh", "zsh"}

// Inspect returns the defect that explains a failure, or nil if the files show none. It looks at the command's
// program, at the script that a shell is given, and at the program that the last line of the output blames.
func (c Container) Inspect(f Failure) *Defect {
	if len(f.Argv) == 0 {
		return nil
	}
	d := c.find(f)
	if d != nil {
		clip := func(s string) string { return strings.ToValidUTF8(s[:min(len(s), maxName)], "?") }
		d.Program, d.Detail = clip(d.Program), clip(d.Detail)
	}
	return d
}

func (c Container) find(f Failure) *Defect {
	if d := c.check(f.Argv[0], f, 0); d != nil {
		switch head, rest := Split(f.Argv[0]); {
		case d.Kind != Missing:
		case !f.notRun(): // it has run, and was removed since
			return nil
		case strings.HasSuffix(head, "="):
			return &Defect{Kind: Assignment, Program: head + Masked}
		case rest != "":
			return &Defect{Kind: Unsplit, Program: strings.TrimSpace(head)}
		}
		return d
	}
	if script := scriptOf(f.Argv); script != "" {
		if head, err := c.head(c.abs(script)); err == nil && bytes.HasSuffix(firstLine(head), []byte("\r")) && !bytes.Contains(head, []byte{0}) {
			return &Defect{Kind: CRLF, Program: script}
		}
	}
	if m := noLibrary.FindStringSubmatch(f.Output); m != nil && (f.notRun() || strings.Contains(f.lastLine(), m[0])) {
		return &Defect{Kind: NoLibrary, Program: "a program", Detail: cmp.Or(m[1:]...)}
	}
	name := cmp.Or(f.blamed(notFound), f.blamed(refused))
	if name == "" {
		return nil
	}
	d := c.check(name, f, 0)
	if d != nil && d.Kind == Missing && strings.Contains(name, "/") && !path.IsAbs(name) {
		return nil // the shell may have changed its directory
	}
	return d
}

// scriptOf returns the file in "sh FILE" or "sh -c 'FILE ...'", or "".
func scriptOf(argv []string) string {
	switch {
	case len(argv) < 2 || !slices.Contains(shells, path.Base(argv[0])):
	case argv[1] == "-c" && len(argv) > 2:
		if first, _, _ := strings.Cut(strings.TrimPrefix(argv[2], "exec "), " "); strings.HasSuffix(first, ".sh") {
			return first
		}
	case !strings.HasPrefix(argv[1], "-"):
		return argv[1]
	}
	return ""
}

// check returns the defect of a program, or nil. Files that cannot be read have none.
func (c Container) check(name string, f Failure, depth int) *Defect {
	file, mode, err := c.look(name)
	defect := func(kind Kind, detail string) *Defect { return &Defect{kind, name, detail} }
	switch {
	case absent(err):
		return defect(Missing, "")
	case err != nil, depth > maxDepth:
		return nil
	case !mode.IsRegular():
		return defect(NotAFile, "")
	case mode&0o111 == 0, mode&0o005 != 0o005 && f.deniedFor(name):
		return defect(NotExecutable, fmt.Sprintf("%04o", mode.Perm()))
	}
	head, err := c.head(file)
	switch {
	case err != nil:
		return nil
	case bytes.HasPrefix(head, []byte("#!")):
		return c.checkScript(name, string(firstLine(head)[2:]), f, depth)
	}
	// An emulator may run other binaries, and a shell runs a script without "#!", so the kernel must have refused these.
	refused := badFormat.MatchString(f.Output)
	b, ok := binaryOf(head)
	refused = refused || ok && f.readAsScript(file)
	switch {
	case !ok && refused && bytes.HasPrefix(head, []byte("\ufeff#!")):
		return defect(ByteOrderMark, "")
	case !ok && refused:
		return defect(UnknownFormat, "")
	case !ok:
	case b.system != "" && b.system != linux && strings.ToLower(b.system) != c.OS:
		return defect(OtherSystem, b.system)
	case b.arch != c.Arch && refused:
		return defect(OtherProcessor, b.arch)
	case b.system != freeBSD && c.OS == "freebsd" && refused:
		return defect(OtherSystem, linux)
	case b.loader != "":
		if _, err := c.Files.Mode(c.abs(b.loader)); absent(err) {
			return defect(NoLoader, b.loader)
		}
	}
	return nil
}

// readAsScript reports whether a shell has stumbled over the content of a binary. On FreeBSD, execvp(3) hands it
// the files that the kernel refuses.
func (f Failure) readAsScript(file string) bool {
	name := path.Base(file)
	return !slices.Contains(shells, name) && slices.ContainsFunc(gibberish.FindAllStringSubmatch(f.Output, -1), func(m []string) bool {
		return path.Base(m[1]) == name
	})
}

// deniedFor reports whether the last line says that a program's user lacks the permission to run it.
func (f Failure) deniedFor(name string) bool {
	return denied.MatchString(f.lastLine()) && strings.Contains(f.lastLine(), name) && !strings.HasPrefix(f.lastLine(), name+":")
}

// checkScript returns the defect of a script whose first line is "#!" and line.
func (c Container) checkScript(name, line string, f Failure, depth int) *Defect {
	words := strings.Fields(line)
	if len(words) == 0 {
		return nil
	}
	if path.Base(words[0]) == "env" && len(words) == 2 && c.check(words[0], f, depth+1) == nil {
		words = words[1:]
	}
	// After an option, interpreters such as perl ignore the CR.
	if strings.HasSuffix(line, "\r") && (strings.HasSuffix(line, words[0]+"\r") || slices.Contains(shells, path.Base(words[0]))) {
		return &Defect{Kind: CRLF, Program: name}
	}
	d := c.check(words[0], f, depth+1)
	if d != nil && d.Kind == Missing {
		return &Defect{NoInterpreter, name, words[0]}
	}
	return d
}

// look finds a program like execvp(3). If the PATH has no executable file of that name, it returns another one.
func (c Container) look(name string) (file string, mode fs.FileMode, err error) {
	if strings.Contains(name, "/") {
		mode, err = c.Files.Mode(c.abs(name))
		return c.abs(name), mode, err
	}
	dirs := defaultPath
	for _, e := range c.Env {
		if value, ok := strings.CutPrefix(e, "PATH="); ok {
			dirs = value
		}
	}
	err = fs.ErrNotExist
	for dir := range strings.SplitSeq(dirs, ":") {
		at := c.abs(path.Join(dir, name))
		switch m, statErr := c.Files.Mode(at); {
		case absent(statErr), statErr == nil && !m.IsRegular():
		case statErr != nil, m&0o111 != 0:
			return at, m, statErr
		case err != nil:
			file, mode, err = at, m, nil
		}
	}
	return file, mode, err
}

func (c Container) abs(name string) string {
	if path.IsAbs(name) {
		return name
	}
	return c.Dir + "/" + name
}

// head returns the beginning of a regular file.
func (c Container) head(file string) ([]byte, error) {
	if mode, err := c.Files.Mode(file); err != nil || !mode.IsRegular() {
		return nil, cmp.Or(err, fs.ErrInvalid)
	}
	r, err := c.Files.Open(file)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(io.LimitReader(r, maxHead))
}

func absent(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) }

func firstLine(text []byte) []byte {
	line, _, _ := bytes.Cut(text, []byte("\n"))
	return line
}

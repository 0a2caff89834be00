// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"strings"
	"syscall"
)

// Why a file that exists cannot be executed.
var (
	errDirectory  = errors.New("is a directory")
	errPermission = errors.New("permission denied")
)

// execError says why a program cannot be executed.
type execError struct {
	name  string
	cause error
}

func (e execError) Error() string { return "exec: \"" + e.name + "\": " + e.cause.Error() }
func (e execError) Unwrap() error { return e.cause }

// lookPath finds a program like execvp(3), with the PATH of env. Its errors have runc's
// text, because the daemon looks for it.
func lookPath(name string, env []string, cwd string) (string, error) {
	if strings.Contains(name, "/") {
		path := name
		if path[0] != '/' {
			path = strings.TrimSuffix(cwd, "/") + "/" + path
		}
		if err := executable(path); err != nil {
			return "", execError{name, err}
		}
		return path, nil
	}
	list := ""
	for _, e := range env {
		if v, ok := strings.CutPrefix(e, "PATH="); ok {
			list = v
		}
	}
	for dir := range strings.SplitSeq(list, ":") {
		switch {
		case dir == "":
			dir = cwd
		case dir[0] != '/':
			dir = strings.TrimSuffix(cwd, "/") + "/" + dir
		}
		path := strings.TrimSuffix(dir, "/") + "/" + name
		if executable(path) == nil {
			return path, nil
		}
	}
	return "", execError{name, errors.New("executable file not found in $PATH")}
}

func executable(path string) error {
	var st syscall.Stat_t
	if err := syscall.Stat(path, &st); err != nil {
		return errors.New("stat " + path + ": " + err.Error())
	}
	switch {
	case st.Mode&syscall.S_IFMT == syscall.S_IFDIR:
		return errDirectory
	case st.Mode&0o111 == 0:
		return errPermission
	}
	return nil
}

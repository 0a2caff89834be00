// SPDX-License-Identifier: BSD-2-Clause

// Package checkout tells Compose projects apart that share a name only because their directories do, as
// wiki/docker and trial/docker.
//
// Rules: docs/internals/deletions.md.
package checkout

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/distribution/reference"
)

// Checkout is the place of a project on the client's machine.
type Checkout struct {
	Dir   string
	File  string // the first Compose file; "" unless it is in Dir
	Named bool   // the user has chosen the project's name
}

// New returns the checkout in a directory. file may be "" or "-".
func New(dir, file string) Checkout {
	if filepath.Dir(file) != dir {
		file = ""
	}
	return Checkout{Dir: dir, File: file}
}

// Beside reports whether the Compose file of an earlier deploy is still there, in another directory.
func (c Checkout) Beside(file string) bool {
	if sameDirectory(c.Dir, filepath.Dir(file)) {
		return false
	}
	info, err := os.Stat(file)
	if errors.Is(err, fs.ErrPermission) {
		return true // it is another user's
	}
	return err == nil && info.Mode().IsRegular() // or else the checkout has moved, or is on another machine
}

// Differs reports whether a file is Beside this one, and has other content.
func (c Checkout) Differs(file string) bool {
	if !c.Beside(file) {
		return false
	}
	own, ownErr := os.ReadFile(c.File)
	other, err := os.ReadFile(file)
	return ownErr != nil || err != nil || !bytes.Equal(own, other)
}

func sameDirectory(a, b string) bool {
	x, errA := os.Stat(a)
	y, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(x, y)
}

// Images has the image of each service of a project, by the service's name in the file.
type Images map[string]string

// Unrelated reports whether a file is no version of the project that is deployed. A service continues if it keeps its
// name and the repository of its image.
//
// If {app: wiki, db: postgres} is deployed, then {app: shop, db: postgres} is unrelated, and {app: wiki, sql: postgres} is not.
func Unrelated(deployed, file Images) bool {
	if len(deployed) == 0 {
		return false
	}
	continued := 0
	for name, image := range deployed {
		if next, ok := file[name]; ok && repository(next) == repository(image) {
			continued++
		}
	}
	if continued == 0 {
		return true
	}
	mostContinue := 2*continued > len(deployed)
	otherPrograms := deployed.exceeds(file) && file.exceeds(deployed)
	return otherPrograms && !mostContinue
}

// exceeds reports whether the images have a repository that others lacks.
func (images Images) exceeds(others Images) bool {
	known := map[string]bool{}
	for _, image := range others {
		known[repository(image)] = true
	}
	for _, image := range images {
		if !known[repository(image)] {
			return true
		}
	}
	return false
}

// repository returns the last part of an image's repository, which stays when it moves to another registry. It is "" for an ID.
func repository(image string) string {
	named, err := reference.ParseNormalizedNamed(image)
	if err != nil {
		return ""
	}
	return filepath.Base(named.Name())
}

// SPDX-License-Identifier: BSD-2-Clause

package untar

import (
	"archive/tar"
	"errors"
	"time"
)

func makeSpecial(string, *tar.Header) error {
	return errors.New("this system has no files that are named pipes or devices")
}

// As with docker, links keep the time of the copy, and extended attributes are left out.

func setLinkTime(string, time.Time) error { return nil }
func setXattrs(string, *tar.Header) error { return nil }

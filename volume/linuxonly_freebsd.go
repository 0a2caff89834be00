// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"errors"
	"satld/internal/host/command"
)

// localKind returns the kind of storage for new volumes in dir.
func localKind(string) string { return kindDirectory }

// kindOfData returns the kind of storage of existing data without a record.
func kindOfData(string) string { return kindDirectory }

// newBtrfs is for records that were copied from Linux.
func newBtrfs(command.Runner) storage { return directories{} }

// Subpath returns an error: FreeBSD cannot mount an open directory, so a container could
// replace it by a link to the host's files.
func (*Store) Subpath(string, string) (string, func() error, error) { return "", nil, errSubpath }

// releaseSubpath does nothing: there is nothing to release.
func releaseSubpath(string) error { return nil }

var errNoProjects = errors.New("plain directories cannot be limited on FreeBSD: store volumes on ZFS")

func checkProjectQuotas(string) error { return errNoProjects }

func limitDirectory(string, int64) error { return errNoProjects }

// SPDX-License-Identifier: BSD-2-Clause

package fstree

import "satld/test/filetest"

type file = filetest.File

var (
	tarOf        = filetest.Tar
	needRoot     = filetest.NeedRoot
	content      = filetest.Content
	write        = filetest.Write
	checkMissing = filetest.CheckMissing
)

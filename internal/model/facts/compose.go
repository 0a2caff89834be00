// SPDX-License-Identifier: BSD-2-Clause

package facts

import (
	"strings"

	"satld/internal/model/depends"
)

// composeMark ends the dependencies of a service of `satl compose` with an empty item. Release 0.6.0 skips that, and makes no
// revision of it. It would take any other item for a dependency, and any other label for a change.
const composeMark = ","

// OfCompose reports whether the labels of a service, or a task's copy of them, say that `satl compose` has deployed it.
// Jobs lack the mark, and so do the services of earlier clients.
func OfCompose(labels map[string]string) bool {
	return strings.HasSuffix(labels[depends.LabelCompose], composeMark)
}

// MarkCompose adds the mark of OfCompose to labels, which must not be nil.
func MarkCompose(labels map[string]string) {
	if !OfCompose(labels) {
		labels[depends.LabelCompose] += composeMark
	}
}

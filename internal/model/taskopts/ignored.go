// SPDX-License-Identifier: BSD-2-Clause

package taskopts

import (
	"slices"
	"strings"
)

// LabelIgnored is the service label that lists the keys of its Compose file that have no effect.
const LabelIgnored = "satl.ignored-keys"

// Ignored returns the keys without effect in the labels of a service.
func Ignored(labels map[string]string) []string {
	return strings.FieldsFunc(labels[LabelIgnored], func(r rune) bool { return r == ',' })
}

// AddIgnored adds a key without effect to the labels of a service, which may be nil, and returns them.
func AddIgnored(labels map[string]string, key string) map[string]string {
	if labels == nil {
		labels = make(map[string]string)
	}
	keys := append(Ignored(labels), key)
	slices.Sort(keys)
	labels[LabelIgnored] = strings.Join(slices.Compact(keys), ",")
	return labels
}

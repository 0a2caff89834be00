// SPDX-License-Identifier: BSD-2-Clause

package apps

import (
	"fmt"
	"strings"

	"satld/internal/model/dockerlabel"
)

// Labels of an application. They can be set on its containers (in a compose file:
// `labels:` of a service) or on its services (`deploy: labels:`).
const (
	LabelPrefix = "satl.app."
	// LabelHealth opts in to health verdicts if it is "true".
	LabelHealth = LabelPrefix + "health"
	// LabelFile also opts in. Its value is the path, inside the container, of a
	// status file in which the application reports its own health.
	LabelFile = LabelPrefix + "health.file"
)

// CheckLabel returns what is wrong with an application label, or "". It accepts all
// other labels.
func CheckLabel(name, value string) (problem string) {
	switch {
	case !strings.HasPrefix(name, LabelPrefix):
		return ""
	case name == LabelHealth && value != "true" && value != "false":
		return fmt.Sprintf("must be true or false, not %q", value)
	case name == LabelFile && (!strings.HasPrefix(value, "/") || strings.ContainsFunc(value, func(r rune) bool { return r <= ' ' || r > '~' })):
		return fmt.Sprintf("must start with / and contain only printable ASCII without spaces, not %q", value)
	case name != LabelHealth && name != LabelFile:
		return "is unknown"
	}
	return ""
}

// names returns the applications that a container belongs to: at most one for each
// of Docker's two labels.
func names(labels map[string]string) (all []string) {
	for _, label := range []string{dockerlabel.ComposeProject, dockerlabel.Stack} {
		if name := labels[label]; name != "" && (len(all) == 0 || all[0] != name) {
			all = append(all, name)
		}
	}
	return all
}

// Belongs reports whether the labels of a container make it part of an application.
func Belongs(labels map[string]string) bool { return len(names(labels)) > 0 }

// OptsIn reports whether the labels of a container or a service opt in to health
// verdicts.
func OptsIn(labels map[string]string) bool {
	return labels[LabelHealth] == "true" || labels[LabelFile] != ""
}

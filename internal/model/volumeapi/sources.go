// SPDX-License-Identifier: BSD-2-Clause

package volumeapi

import "regexp"

var (
	templateField    = regexp.MustCompile(`{{.*?}}`)
	slotField        = regexp.MustCompile(`{{\s*\.Task\.Slot\s*}}`)
	serviceNameField = regexp.MustCompile(`{{\s*\.Service\.Name\s*}}`)
)

// SourceMatches reports whether a source such as data-{{.Task.Slot}} can stand for a volume.
func SourceMatches(source, volume string) bool {
	literals := templateField.Split(source, -1)
	if len(literals) == 1 {
		return source == volume
	}
	pattern := regexp.QuoteMeta(literals[0])
	for i, field := range templateField.FindAllString(source, -1) {
		value := ".*"
		if slotField.MatchString(field) {
			value = "([0-9]+|[0-9a-z]{25})" // in a global service, the ID of the node
		}
		pattern += value + regexp.QuoteMeta(literals[i+1])
	}
	matches, err := regexp.MatchString("^"+pattern+"$", volume)
	return err == nil && matches // an invalid pattern is no name of a volume
}

// IsTemplate reports whether a source has a field to expand.
func IsTemplate(source string) bool { return templateField.MatchString(source) }

// PerService reports whether a source depends on the name of its service.
func PerService(source string) bool { return serviceNameField.MatchString(source) }

// ForService returns a source with the name of its service filled in.
func ForService(source, service string) string {
	return serviceNameField.ReplaceAllLiteralString(source, service)
}

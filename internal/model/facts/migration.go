// SPDX-License-Identifier: BSD-2-Clause

package facts

import (
	"strings"

	"satld/internal/model/depends"
)

// migrationMark begins the dependencies of a migration: each of its runs waits for the end of the one before it.
const migrationMark = depends.Itself + ":service_completed_successfully:false"

// IsMigration returns Record.Migration from the labels of a service, or a task's copy of them.
func IsMigration(labels map[string]string) bool {
	return lists(labels[Label], itemMigration) || strings.HasPrefix(labels[depends.LabelCompose], migrationMark)
}

// MarkMigration adds the mark of Record.Migration to labels, which must not be nil.
func MarkMigration(labels map[string]string) {
	switch others := labels[depends.LabelCompose]; {
	case others == "":
		labels[depends.LabelCompose] = migrationMark
	case !strings.HasPrefix(others, migrationMark):
		labels[depends.LabelCompose] = migrationMark + "," + others
	}
}

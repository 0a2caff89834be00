// SPDX-License-Identifier: BSD-2-Clause

package facts

import (
	"strings"

	"satld/internal/model/depends"
)

// migrationMark is how releases up to 0.7.0 write Record.Migration: as its first dependency.
const migrationMark = depends.Itself + ":service_completed_successfully:false"

// IsMigration returns Record.Migration from the labels of a service, or a task's copy of them.
func IsMigration(labels map[string]string) bool {
	return lists(labels[Label], itemMigration) || strings.HasPrefix(labels[depends.LabelCompose], migrationMark)
}

// MarkMigration adds Record.Migration to labels, which must not be nil.
func MarkMigration(labels map[string]string) { labels[Label] = withItem(labels[Label], itemMigration) }

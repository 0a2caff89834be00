// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"testing"
	"time"

	"satld/internal/model/revision"
)

func TestReportStaysWithItsRevisionAfterARollback(t *testing.T) {
	back := time.Unix(1e6, 0)
	history := revision.History{{Number: 1}, {Number: 2}, {Number: 3, Returns: 1, Created: back}}
	if before, after := revisionAt(history, 1, back.Add(-time.Minute)), revisionAt(history, 1, back.Add(time.Minute)); before != 1 || after != 3 {
		t.Errorf("a failure before the rollback is in revision %d, and one after it in %d", before, after)
	}
}

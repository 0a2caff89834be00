// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestReportOfNewDataOutlastsOnlyAReconnection(t *testing.T) {
	for outage, reported := range map[time.Duration]bool{3 * time.Second: true, 7 * time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			leader := &fakeLeader{err: errors.New("no connection")}
			time.AfterFunc(outage, func() {
				leader.mu.Lock()
				defer leader.mu.Unlock()
				leader.err = nil
			})
			v := containerVolumes{leader: leader}
			if err := v.reportNewData(t.Context()); (err == nil) != reported {
				t.Errorf("outage of %v: %v", outage, err)
			}
		})
	}
}

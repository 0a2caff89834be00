// SPDX-License-Identifier: BSD-2-Clause

package keys

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestIdentityAfterClockSetBack(t *testing.T) {
	for back, opens := range map[time.Duration]bool{14 * time.Hour: true, 48 * time.Hour: false} {
		dir := t.TempDir()
		open := func(fresh bool) error {
			id, err := OpenIdentity(t.Context(), dir, fresh, 0, nil)
			if err != nil {
				return err
			}
			return id.Close()
		}
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(back)
			if err := open(true); err != nil {
				t.Fatal(err)
			}
		})
		synctest.Test(t, func(t *testing.T) { // every bubble begins at the same time
			if err := open(false); (err == nil) != opens || err != nil && !strings.Contains(err.Error(), "check this machine's clock") {
				t.Errorf("set back by %s: %v", back, err)
			}
		})
	}
}

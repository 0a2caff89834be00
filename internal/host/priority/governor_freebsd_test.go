// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package priority

import (
	"testing"
)

func TestHostWatchdogRaisesSilentProcess(t *testing.T) {
	defer setNice(0, ownNice()) //nolint:errcheck // lowering it cannot fail
	if err := setNice(0, highest); err != nil {
		t.Fatal(err)
	}
	governed.Store(new(highest))
	defer governed.Store(nil)
	low, err := stepDown()
	if err != nil {
		t.Fatal(err)
	}
	if !low.renew() || ownNice() != lowest {
		t.Errorf("nice %d during the lease", ownNice())
	}
	if err := low.(watchdog).cmd.Wait(); err != nil || ownNice() != highest || low.renew() {
		t.Errorf("nice %d after the lease, %v", ownNice(), err)
	}
}

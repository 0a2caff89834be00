// SPDX-License-Identifier: BSD-2-Clause

package served

import (
	"testing"
	"time"

	"satld/api/satl"
)

func TestOutageProvesThatServiceHasServed(t *testing.T) {
	previous := time.Unix(1000, 0)
	lost := previous.Add(2 * time.Second)
	got := Record{}.after(satl.Diagnosis{OutageSince: lost}, previous, previous.Add(5*time.Second))
	if want := (Record{First: lost, Lost: lost}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

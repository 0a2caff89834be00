// SPDX-License-Identifier: BSD-2-Clause

package restart

import (
	"testing"
	"time"

	"satld/internal/model/policy"
)

func TestResetAfter(t *testing.T) {
	for want, labels := range map[time.Duration]map[string]string{
		10 * time.Minute: {LabelMaxDelay: "1m"},
		10 * time.Second: {LabelMaxDelay: "1m", policy.LabelDerived: policy.MaxDelay.String()},
		time.Hour:        {LabelMaxDelay: "1m", policy.LabelDerived: policy.MaxDelay.String(), LabelResetAfter: "1h"},
	} {
		if got := BackoffOf(labels).ResetAfter; got != want {
			t.Errorf("%v: %v, want %v", labels, got, want)
		}
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package fault

import (
	"errors"
	"fmt"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Errors of other nodes and of SwarmKit have their own text only.
func TestErrorsWithoutGRPC(t *testing.T) {
	inner := status.Error(codes.Unavailable, "no leader")
	for want, err := range map[string]error{
		"no leader":                     inner,
		"attach: no leader":             fmt.Errorf("attach: %w", inner),
		"attach: no leader, really (x)": errors.New("attach: rpc error: code = Code(99) desc = no leader, really (x)"),
	} {
		if got := Text(err); got != want {
			t.Errorf("%v: got %q, want %q", err, got, want)
		}
	}
}

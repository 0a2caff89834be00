// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
)

// Messages of normal operation are not logged as errors. Others still are.
func TestExpectedMessages(t *testing.T) {
	var out bytes.Buffer
	log := slog.New(slog.NewTextHandler(&out, nil))
	redirected := newRedirected(func() *slog.Logger { return log })
	redirected.WithError(errors.New("task: non-zero exit (1)")).Error("fatal task error")
	if out.Len() > 0 {
		t.Errorf("logged %q", &out)
	}
	redirected.WithError(errors.New("no space left on device")).Error("failed to save the certificate")
	if !strings.Contains(out.String(), "level=ERROR") {
		t.Errorf("logged %q", &out)
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package raft

import (
	"errors"
	"testing"

	hraft "github.com/hashicorp/raft"
)

// Only this error makes hashicorp/raft go on without a pipeline, and without logging each attempt.
func TestTransportRefusesPipelines(t *testing.T) {
	addr, inner := hraft.NewInmemTransport("")
	inner.Connect(addr, inner)
	_, err := newOutageTransport(inner, nil, nil, nil).AppendEntriesPipeline("member", addr)
	if !errors.Is(err, hraft.ErrPipelineReplicationNotSupported) {
		t.Errorf("got %v", err)
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package memnet

import (
	"context"
	"net/url"
	"runtime/pprof"
	"sync"
	"unsafe"

	"google.golang.org/grpc"
)

// SwarmKit's connection broker dials with a fixed option. Only gRPC's hook for each target overrides that, and
// the hook does not say who dials. The profiler's labels do, because goroutines inherit them.

//go:linkname addTargetOptions google.golang.org/grpc/internal.AddGlobalPerTargetDialOptions
var addTargetOptions any

//go:linkname goroutineLabels runtime/pprof.runtime_getProfLabel
func goroutineLabels() unsafe.Pointer

var (
	processes sync.Map // by goroutineLabels
	hookGRPC  = sync.OnceFunc(func() { addTargetOptions.(func(any))(dialers{}) })
)

// Enter makes the calling goroutine, and all that it starts, part of the process: their gRPC clients
// dial through it. From the first call on, no gRPC client of this program reaches a real network.
func (p *Process) Enter() {
	hookGRPC()
	pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), pprof.Labels("host", p.host.String())))
	processes.Store(goroutineLabels(), p)
}

type dialers struct{}

func (dialers) DialOptionForTarget(target url.URL) grpc.DialOption {
	if target.Path == "/local" || target.Path == "/tunnel" { // these lead into pipes within the node
		return grpc.EmptyDialOption{}
	}
	p, ok := processes.Load(goroutineLabels())
	if !ok {
		panic("a goroutine of no process dials " + target.String())
	}
	return grpc.WithContextDialer(p.(*Process).Dial)
}

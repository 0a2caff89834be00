// SPDX-License-Identifier: BSD-2-Clause

// Package namespace opens sockets in other network namespaces.
package namespace

import (
	"errors"
	"runtime"

	"github.com/vishvananda/netns"

	"satld/internal/util/loop"
)

// Open opens a socket in the network namespace at a path, or in this process's own if that is "".
func Open[T any](path string, open func() (T, error)) (socket T, err error) {
	if path == "" {
		return open()
	}
	<-loop.Go(func() {
		runtime.LockOSThread() // never unlocked: the thread ends with this function
		var ns netns.NsHandle
		if ns, err = netns.GetFromPath(path); err != nil {
			return
		}
		if err = errors.Join(netns.Set(ns), ns.Close()); err == nil {
			socket, err = open()
		}
	})
	return socket, err
}

// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"fmt"
	"strconv"
	"sync"

	"github.com/containerd/errdefs"

	"satld/internal/host/bsdsys"
	"satld/internal/host/fdmsg"
	"satld/internal/host/jailhelper"
)

// jailSockets implements socketSource for jails. Entering one costs a process, so that opens sockets for many probes.
type jailSockets struct {
	jails bsdsys.Kernel
	self  []string // see Config.JailHelper

	mu    sync.Mutex
	spare map[string]map[int][]int // by jail and address family
}

func (s *jailSockets) socket(ctx context.Context, jail string, family int) (int, error) {
	if fd, ok := s.take(jail, family, nil); ok {
		return fd, nil
	}
	j, found, err := bsdsys.FindJail(ctx, s.jails, jail)
	if err != nil {
		return -1, err
	}
	if !found || j.Dying {
		return -1, fmt.Errorf("jail %s: %w", jail, errdefs.ErrNotFound)
	}
	if len(s.self) == 0 {
		return -1, fmt.Errorf("no helper to enter a jail: %w", errdefs.ErrNotImplemented)
	}
	opened, err := jailhelper.Run(ctx, s.self, strconv.Itoa(j.ID), strconv.Itoa(family))
	if err != nil {
		return -1, err
	}
	fd, _ := s.take(jail, family, opened) // Run returns at least one
	return fd, nil
}

// take adds some sockets to the spare ones, and removes one.
func (s *jailSockets) take(jail string, family int, opened []int) (fd int, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	spare := append(s.spare[jail][family], opened...)
	if len(spare) == 0 {
		return -1, false
	}
	if s.spare[jail] == nil {
		s.spare[jail] = make(map[int][]int)
	}
	s.spare[jail][family] = spare[1:]
	return spare[0], true
}

func (s *jailSockets) closeSpare(jail string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, fds := range s.spare[jail] {
		fdmsg.Message{FDs: fds}.Close()
	}
	delete(s.spare, jail)
}

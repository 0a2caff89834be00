// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"fmt"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	"golang.org/x/sync/errgroup"

	"satld/cluster/internal/keys"
	"satld/cluster/internal/rpc"
	"satld/internal/util/release"
)

// CheckUpgrade returns an error if another manager of a state directory's cluster is running with a release that is too old
// for this one. It only reads the directory, so the release that has written it may still run, or start again.
func CheckUpgrade(ctx context.Context, stateDir string) error {
	record, err := openRecord(stateDir)
	if err != nil {
		return err
	}
	managers := record.managers()
	if len(managers) == 0 {
		return nil
	}
	paths := ca.NewConfigPaths(dirsOf(stateDir).certificates)
	root, err := ca.GetLocalRootCA(paths.RootCA)
	if err != nil {
		return nil //nolint:nilerr // Open reports that, with advice
	}
	sec, cancel, err := ca.LoadSecurityConfig(ctx, root, keys.NewFile(paths.Node, nil).KeyReadWriter, true)
	if err != nil {
		return nil //nolint:nilerr // the key is locked, or Open reports what is wrong with it
	}
	defer func() { _ = cancel() }()
	return checkManagers(ctx, sec, managers)
}

// checkManagers returns an error if one of the managers answers with a release that is too old.
func checkManagers(ctx context.Context, sec *ca.SecurityConfig, managers []api.Peer) error {
	conns := rpc.NewConns(sec)
	defer conns.Close()
	g, ctx := errgroup.WithContext(ctx)
	for _, p := range managers {
		g.Go(func() error {
			if conns.ManagerTooOld(ctx, p.Addr) {
				return errdefs.ErrFailedPrecondition.WithMessage(fmt.Sprintf("the manager at %s %s", p.Addr, release.TooOld))
			}
			return nil
		})
	}
	return g.Wait()
}

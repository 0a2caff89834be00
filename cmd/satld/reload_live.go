// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"

	"golang.org/x/sync/errgroup"

	"satld/api/apps"
	"satld/internal/store/limits"
)

// liveSettings returns the settings that a reload applies. Their servers run in the group until ctx ends.
func (d *daemon) liveSettings(ctx context.Context, group *errgroup.Group) []liveSetting {
	pages := &httpServer{flag: "dashboard-addr", serve: serveHTTP, group: group}
	metrics := &httpServer{flag: "metrics-addr", serve: serveHTTP, group: group}
	balancers := &httpServer{flag: "apps-addr", serve: apps.Serve, group: group}
	return []liveSetting{
		{[]string{"log_level"}, func(s settings) error {
			return d.level.UnmarshalText([]byte(s.LogLevel))
		}},
		{[]string{"socket_group"}, func(s settings) error {
			return d.socket.SetGroup(s.SocketGroup)
		}},
		{[]string{"dashboard_addr", "dashboard_password_file"}, func(s settings) error {
			return d.serveDashboard(ctx, pages, s)
		}},
		{[]string{"metrics_addr"}, func(s settings) error {
			return metrics.moveTo(ctx, s.MetricsAddr, metricsHandler(d.metrics))
		}},
		{[]string{"apps_addr"}, func(s settings) error {
			err := balancers.moveTo(ctx, s.AppsAddr, appsHandler(d.apps, d.ports))
			d.servesApps.Store(balancers.addr != "")
			return err
		}},
		{[]string{"insecure_registries", "registry_certs", "registry_mirrors"}, func(s settings) error {
			cfg, err := s.registries()
			if err == nil {
				d.host.registries.Configure(cfg)
			}
			return err
		}},
		{[]string{"keep_images"}, func(s settings) error {
			d.collector.SetOff(s.KeepImages)
			return nil
		}},
		{[]string{"workload_limit"}, func(s settings) error {
			limits.SetWorkload(int64(s.WorkloadLimit))
			return nil
		}},
		{[]string{"shutdown_notice", "shutdown_timeout"}, func(s settings) error {
			d.shutdownLimits.Store(s.shutdownLimits())
			return nil
		}},
	}
}

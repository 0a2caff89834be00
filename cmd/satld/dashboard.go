// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"io/fs"
	"net/url"
	"path/filepath"

	"satld/dashboard"
)

const passwordFlag = "dashboard-password-file" //nolint:gosec // the name of a flag

// checkDashboard checks the dashboard's settings. It reads no file, because `satld ping` needs no right to.
func (c Config) checkDashboard() error {
	switch file := c.DashboardPasswordFile; {
	case file == "":
		return nil
	case c.DashboardAddr == "":
		return invalid(passwordFlag, file, "needs --dashboard-addr")
	case !filepath.IsAbs(file):
		return invalid(passwordFlag, file, "must be an absolute path")
	}
	return nil
}

// dashboardPassword returns the dashboard's password, or "" if it has none.
func (c Config) dashboardPassword() (string, error) {
	if c.DashboardPasswordFile == "" {
		return "", nil
	}
	password, err := dashboard.ReadPassword(c.DashboardPasswordFile)
	if err == nil {
		return password, nil
	}
	if path := new(fs.PathError); errors.As(err, &path) {
		err = path.Err // the file is named already
	}
	return "", invalid(passwordFlag, c.DashboardPasswordFile, "has no usable password: "+err.Error())
}

// serveDashboard serves the dashboard with new settings. Its pages are new too, because a password changes what they show.
func (d *daemon) serveDashboard(ctx context.Context, server *httpServer, s settings) error {
	host := (&url.URL{Host: s.DashboardAddr}).Hostname()
	pages := dashboard.New(dashboard.Config{API: dashboard.InProcess(d.api.Load()), Password: s.password, Hosts: []string{host, d.hostname}})
	if s.password != "" {
		server.handler.Store(&pages) // also protects the old address, if the new one fails
	}
	return server.moveTo(ctx, s.DashboardAddr, pages)
}

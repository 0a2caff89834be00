// SPDX-License-Identifier: BSD-2-Clause

// Package apps keeps the import path of api/apps from release 9a80fcb.
//
// Deprecated: use satld/api/apps.
package apps

import (
	"context"
	"net"
	"net/http"
	"time"

	"satld/api/apps"
	"satld/executor"
)

// Cache is apps.Cache.
type Cache = apps.Cache

// Container is apps.Container.
type Container = apps.Container

// Declared is apps.Declared.
type Declared = apps.Declared

// Options is apps.Options.
type Options = apps.Options

// Verdict is apps.Verdict.
type Verdict = apps.Verdict

// LabelFile is apps.LabelFile.
const LabelFile = apps.LabelFile

// LabelHealth is apps.LabelHealth.
const LabelHealth = apps.LabelHealth

// LabelPrefix is apps.LabelPrefix.
const LabelPrefix = apps.LabelPrefix

// OptedIn is apps.OptedIn.
const OptedIn = apps.OptedIn

// OptedOut is apps.OptedOut.
const OptedOut = apps.OptedOut

// Unheard is apps.Undeclared.
const Unheard = apps.Undeclared

// Every is apps.Every.
const Every = apps.Every

// Stale is apps.Stale.
const Stale = apps.Stale

// Path is apps.Path.
const Path = apps.Path

// CheckLabel is apps.CheckLabel.
func CheckLabel(key, value string) string { return apps.CheckLabel(key, value) }

// FromNode is apps.FromNode.
func FromNode(list func() []executor.Snapshot) func(context.Context) []Container {
	return apps.FromNode(list)
}

// Judge is apps.Judge.
func Judge(name string, d Declared, containers []Container, now time.Time) Verdict {
	return apps.Judge(name, d, containers, now)
}

// New is apps.New.
func New(o Options) *Cache { return apps.New(o) }

// Serve is apps.Serve.
func Serve(ctx context.Context, l net.Listener, h http.Handler) error { return apps.Serve(ctx, l, h) }

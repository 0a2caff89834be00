// SPDX-License-Identifier: BSD-2-Clause

// Package mesh keeps the import path of cluster/peers from release 9a80fcb.
//
// Deprecated: use satld/cluster/peers.
package mesh

import "satld/cluster/peers"

// Directory is peers.Directory.
type Directory = peers.Directory

// Entry is peers.Entry.
type Entry = peers.Entry

// Latest is peers.LatestPage.
type Latest = peers.LatestPage

// Life is peers.ReportSequence.
type Life = peers.ReportSequence

// Node is peers.Peer.
type Node = peers.Peer

// Observer is peers.Observer.
type Observer = peers.Observer

// Page is peers.Page.
type Page = peers.Page

// Reader is peers.DirectoryReader.
type Reader = peers.DirectoryReader

// Report is peers.Report.
type Report = peers.Report

// Settings is peers.Settings.
type Settings = peers.Settings

// State is peers.State.
type State = peers.State

// Task is peers.Task.
type Task = peers.Task

// Teller is peers.Reporter.
type Teller = peers.Reporter

// Verdict is peers.Verdict.
type Verdict = peers.Verdict

// View is peers.View.
type View = peers.View

// DirectoryWait is peers.DirectoryWait.
const DirectoryWait = peers.DirectoryWait

// Ended is peers.Ended.
const Ended = peers.Ended

// Fails is peers.Fails.
const Fails = peers.Fails

// NodeDown is peers.NodeDown.
const NodeDown = peers.NodeDown

// Out is peers.Out.
const Out = peers.Out

// Passes is peers.Passes.
const Passes = peers.Passes

// Serving is peers.Serving.
const Serving = peers.Serving

// Silent is peers.Silent.
const Silent = peers.Silent

// Ungated is peers.Ungated.
const Ungated = peers.Ungated

// Unhealthy is peers.Unhealthy.
const Unhealthy = peers.Unhealthy

// Unknown is peers.Unknown.
const Unknown = peers.Unknown

// DefaultSettings is peers.DefaultSettings.
func DefaultSettings() Settings { return peers.DefaultSettings() }

// NewLife is peers.NewReportSequence.
func NewLife(boot string) *Life { return peers.NewReportSequence(boot) }

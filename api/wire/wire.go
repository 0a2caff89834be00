// SPDX-License-Identifier: BSD-2-Clause

// Package wire keeps the import path of api/satl from release 9a80fcb.
//
// Deprecated: use satld/api/satl.
package wire

import "satld/api/satl"

// App is satl.App.
type App = satl.App

// Bounds is satl.Bounds.
type Bounds = satl.Bounds

// Budget is satl.Budget.
type Budget = satl.Budget

// Explanation is satl.Explanation.
type Explanation = satl.Explanation

// Health is satl.Health.
type Health = satl.Health

// Probe is satl.Probe.
type Probe = satl.Probe

// Report is satl.Report.
type Report = satl.Report

// Result is satl.Result.
type Result = satl.Result

// Row is satl.Row.
type Row = satl.Row

// Service is satl.Service.
type Service = satl.Service

// SlotBudget is satl.SlotBudget.
type SlotBudget = satl.SlotBudget

// TaskHealth is satl.TaskHealth.
type TaskHealth = satl.TaskHealth

// Version is satl.Version.
type Version = satl.Version

// Versions is satl.Versions.
type Versions = satl.Versions

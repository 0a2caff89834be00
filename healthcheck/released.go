// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"context"

	"satld/healthcheck/probe"
)

// This file keeps names of release 9a80fcb.

// Answer is the former name of probe.Answer.
//
// Deprecated: use probe.Answer.
type Answer = probe.Answer

// Answerer is the former name of probe.Answerer.
//
// Deprecated: use probe.Answerer.
type Answerer = probe.Answerer

// CodeRange is the former name of probe.CodeRange.
//
// Deprecated: use probe.CodeRange.
type CodeRange = probe.CodeRange

// Codes is the former name of probe.Codes.
//
// Deprecated: use probe.Codes.
type Codes = probe.Codes

// ExecProbe is the former name of probe.Exec.
//
// Deprecated: use probe.Exec.
type ExecProbe = probe.Exec

// FileProbe is the former name of probe.File.
//
// Deprecated: use probe.File.
type FileProbe = probe.File

// Gated is the former name of probe.Gated.
//
// Deprecated: use probe.Gated.
type Gated = probe.Gated

// HTTPProbe is the former name of probe.HTTP.
//
// Deprecated: use probe.HTTP.
type HTTPProbe = probe.HTTP

// Header is the former name of probe.Header.
//
// Deprecated: use probe.Header.
type Header = probe.Header

// Probe is the former name of probe.Probe.
//
// Deprecated: use probe.Probe.
type Probe = probe.Probe

// Reach is the former name of probe.Target.
//
// Deprecated: use probe.Target.
type Reach = probe.Target

// Runner is the former name of probe.Runner.
//
// Deprecated: use probe.Runner.
type Runner = probe.Runner

// TCPProbe is the former name of probe.TCP.
//
// Deprecated: use probe.TCP.
type TCPProbe = probe.TCP

// Application is the former name of probe.Application.
//
// Deprecated: use probe.Application.
const Application = probe.Application

// Intermediary is the former name of probe.Intermediary.
//
// Deprecated: use probe.Intermediary.
const Intermediary = probe.Intermediary

// MaxBody is the former name of probe.MaxBody.
//
// Deprecated: use probe.MaxBody.
const MaxBody = probe.MaxBody

// MaxOutput is the former name of probe.MaxOutput.
//
// Deprecated: use probe.MaxOutput.
const MaxOutput = probe.MaxOutput

// Nothing is the former name of probe.Nothing.
//
// Deprecated: use probe.Nothing.
const Nothing = probe.Nothing

// SetupLimit is the former name of probe.SetupLimit.
//
// Deprecated: use probe.SetupLimit.
const SetupLimit = probe.SetupLimit

// StatusAge is the former name of probe.StatusAge.
//
// Deprecated: use probe.StatusAge.
const StatusAge = probe.StatusAge

// StatusAhead is the former name of probe.StatusAhead.
//
// Deprecated: use probe.StatusAhead.
const StatusAhead = probe.StatusAhead

// Unknown is the former name of probe.Unknown.
//
// Deprecated: use probe.Unknown.
const Unknown = probe.Unknown

// Restarted is the former name of MachineRestarted.
//
// Deprecated: use MachineRestarted.
const Restarted = MachineRestarted

// ReadStatus is the former name of probe.ReadStatus.
//
// Deprecated: use probe.ReadStatus.
func ReadStatus(ctx context.Context, root, path string) (word, detail string) {
	return probe.ReadStatus(ctx, root, path)
}

// NewExecProbe returns a probe that runs a command in a container.
//
// Deprecated: use probe.Exec.
func NewExecProbe(r probe.Runner, containerID string, argv []string) *probe.Exec {
	return &probe.Exec{Runner: r, ContainerID: containerID, Argv: argv}
}

// NewHTTPProbe returns the HTTP probe of settings.
//
// Deprecated: use NewProbe.
func NewHTTPProbe(s Settings, t probe.Target) *probe.HTTP {
	return &probe.HTTP{Target: t, Port: s.Port, Path: s.Path, Header: s.Header, Pass: s.Pass}
}

// The texts of package condition.
const (
	Withdrawn        = "withdrawn: "
	MachineRestarted = "the machine restarted"
)

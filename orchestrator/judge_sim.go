// SPDX-License-Identifier: BSD-2-Clause

//go:build faketime

package orchestrator

func init() { judged = true }

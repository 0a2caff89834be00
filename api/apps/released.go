// SPDX-License-Identifier: BSD-2-Clause

package apps

// This file keeps names of release 9a80fcb.

// Every is how often verdicts are computed.
const Every = period

// Stale is the age at which a verdict expires.
const Stale = maxAge

// Path is where Handler serves the verdict on the application NAME.
const Path = "/satl/v1/apps/NAME/health"

// SPDX-License-Identifier: BSD-2-Clause

// Package dns keeps the import path of traffic/dns from release 9a80fcb.
//
// Deprecated: use satld/traffic/dns.
package dns

import "satld/traffic/dns"

// Config is dns.Config.
type Config = dns.Config

// Listen is dns.ListenAddr.
type Listen = dns.ListenAddr

// Names is dns.Names.
type Names = dns.Names

// Server is dns.Server.
type Server = dns.Server

// MaxTTL is dns.MaxTTL.
const MaxTTL = dns.MaxTTL

// New is dns.New.
func New(names Names, cfg Config) *Server { return dns.New(names, cfg) }

// SPDX-License-Identifier: BSD-2-Clause

// Package nodefault has the engine labels in which a node reports what it cannot carry out. They are absent
// while all is well. Package diagnosis words them, and earlier releases ignore them.
package nodefault

import (
	"cmp"
	"slices"
	"strings"

	"satld/internal/model/route"
	"satld/internal/util/fault"
)

// Label names a fault.
type Label string

// The faults. The value of a label is an error, unless its comment says otherwise.
const (
	DNS         Label = "satl.fault.dns"         // a container has no DNS server
	Network     Label = "satl.fault.network"     // a damaged network is not repaired
	Certificate Label = "satl.fault.certificate" // the node's certificate is not renewed
	Syslog      Label = "satl.fault.syslog"      // the names of containers whose output does not reach its server
	PFBreaks    Label = "satl.fault.pf"          // lines of pf.conf that make services fail, and their effects
	PFWeakens   Label = "satl.fault.pf-partial"  // other lines of pf.conf that defeat rules of satld, likewise
	Config      Label = "satl.fault.config"      // the configuration file differs from what the daemon runs with
	Limits      Label = "satl.fault.limits"      // "true": limits of memory, CPU and processes are not enforced

	GatewayHTTP  Label = "satl.fault.gateway-http"  // the gateway does not serve its port for HTTP
	GatewayHTTPS Label = "satl.fault.gateway-https" // likewise
)

// maxText bounds a value in bytes, because every manager stores it.
const maxText = 300

// Report adds the label to those of a node, unless err is nil.
func (l Label) Report(labels map[string]string, err error) {
	if err != nil {
		l.Set(labels, err.Error())
	}
}

// Set adds the label to those of a node, unless text is empty.
func (l Label) Set(labels map[string]string, text string) {
	if text = fault.Line(text); len(text) > maxText {
		text = strings.ToValidUTF8(text[:maxText], "") + "..."
	}
	if text != "" {
		labels[string(l)] = text
	}
}

// OfGateway returns the fault that keeps a gateway from serving some routes, or "". All routes need HTTP, if only for redirects.
func OfGateway(routes []route.Route, value func(Label) string) string {
	if slices.ContainsFunc(routes, func(r route.Route) bool { return !r.Plain }) {
		return cmp.Or(value(GatewayHTTPS), value(GatewayHTTP))
	}
	return value(GatewayHTTP)
}

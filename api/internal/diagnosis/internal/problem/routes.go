// SPDX-License-Identifier: BSD-2-Clause

package problem

import (
	"satld/api/satl"
	"satld/internal/model/remedy"
)

// Problems with the port that routes lead to.
var (
	RouteClosed = Statement{
		reason: "route-closed", class: satl.PortClosed, key: "labels", cause: "{closed port}",
		try: "Let the application listen on {port}. If it opens the port late, give the service a probe.",
	}
	RouteWrongAddress = Statement{reason: "route-wrong-address", class: satl.PortClosed, key: "labels", cause: "{closed port}", try: listenOnAll + ": the gateway connects to its IPv4 address."}
	RouteWrongTarget  = Statement{reason: "route-wrong-target", class: satl.PortClosed, key: "labels", cause: "{closed port}; the task listens on {ports}"}
	RoutePortUnclear  = Statement{reason: "route-port-unclear", class: satl.PortClosed, key: "labels", cause: "the task listens on {ports}, and nothing says which of them its route leads to"}
	ProbePortUnclear  = Statement{reason: "probe-port-unclear", class: satl.ProbePort, key: "labels", cause: "the task listens on {ports}, and nothing says which of them its route and its probe lead to"}

	RouteWithoutServer = Statement{
		reason: "route-no-server", class: satl.PortClosed, key: "labels", cause: "the task listens on no port outside its loopback, so its route leads nowhere",
		try: listenOnAll + ". If it opens its port late, give the service a probe.",
	}

	UseRoutePort    = Statement{try: "If that port is meant for visitors, name it", edit: edit{remedy.RoutePort.To("{target}")}}
	ChooseRoutePort = Statement{try: "Name the one for visitors with {setting}.", settings: settings{remedy.RoutePort}}
)

const keepsTrying = "satld keeps trying, and tries at once when the service changes."

// Problems of gateways and certificates, for which no version of a service is to blame.
var (
	GatewayFails = Statement{
		reason: "gateway", class: satl.RouteFails, cause: "the gateway of node {node} does not serve its routes: {text}",
		try: "Free the port, or move the gateway with gateway_http_addr and gateway_https_addr in the satld.toml of that node.",
	}
	NoGateway = Statement{
		reason: "gateway-missing", class: satl.RouteFails, cause: "node {node} runs a release of satld that serves no routes", try: "Upgrade that node.",
	}
	NodeLocalTasks = Statement{
		reason: "route-local-tasks", class: satl.RouteFails, cause: "its routes answer only on the nodes of its tasks, because these are in no network that spans the cluster",
		try: "New tasks join one. Replace them with `{restart}`.",
	}
	NoCertificate = Statement{
		reason: "certificate-missing", class: satl.RouteFails, cause: "{names} has no certificate that browsers trust: {text}",
		seen: "the cluster's own CA signs for it meanwhile", try: keepsTrying,
	}
	Expiring       = Statement{reason: "certificate-expires", class: satl.RouteFails, cause: "the certificate of {names} expires at {until}"}
	RenewalFailure = Statement{cause: "{cause}, and is not renewed: {text}", try: keepsTrying}
	ReachCluster   = Statement{try: "Check that the DNS records of {names} lead to this cluster, and that its port 80 is open to the internet."}
	RenewSecret    = Statement{seen: "it comes from secret {source}", try: "Create a secret with its successor, and the label satl.route.certificate=true."}

	RenewalFails = Statement{note: satl.RenewalFails, cause: "the certificate of {names} is valid until {until}, and is not renewed: {text}", try: keepsTrying}
)

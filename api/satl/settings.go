// SPDX-License-Identifier: BSD-2-Clause

package satl

// Setting is a value that is in effect for a service.
type Setting struct {
	Name   string // that of its flag, such as "update-order"
	Value  string
	Origin Origin
}

// Origin says where the value of a Setting comes from.
type Origin string

// The origins.
const (
	FromSpec    Origin = "spec"    // the service's own
	FromPolicy  Origin = "policy"  // satld has derived it from what the service is
	FromCluster Origin = "cluster" // a setting of the cluster
	FromImage   Origin = "image"   // its HEALTHCHECK
	FromProfile Origin = "profile" // the service's health profile
	FromDefault Origin = "default" // the same for all services
)

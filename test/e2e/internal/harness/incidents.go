// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"net/http"

	"satld/api/satl"
)

// Incidents returns those of the last day.
func (d *Daemon) Incidents() []satl.Incident {
	var list satl.Incidents
	d.MustCall(http.MethodGet, "/satl/v1/incidents", nil, &list)
	return list.Incidents
}

// SPDX-License-Identifier: BSD-2-Clause

package operator

import (
	"context"
	"net/http"
	"time"

	"satld/api/satl"
)

// SetWebhook sets the cluster's webhook.
func (o *Operator) SetWebhook(ctx context.Context, w satl.Webhook) error {
	return o.call(ctx, http.MethodPut, "/satl/v1/notifications/webhook", w, nil)
}

// Mute holds back all alarms for a time.
func (o *Operator) Mute(ctx context.Context, d time.Duration) error {
	return o.call(ctx, http.MethodPost, "/satl/v1/notifications/mutes", satl.MuteRequest{For: d}, nil)
}

// Incidents returns those of the last day.
func (o *Operator) Incidents(ctx context.Context) ([]satl.Incident, error) {
	var list satl.Incidents
	err := o.call(ctx, http.MethodGet, "/satl/v1/incidents", nil, &list)
	return list.Incidents, err
}

// SPDX-License-Identifier: BSD-2-Clause

package apiclient

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/docker/cli/cli/command"

	"satld/api/satl"
)

// How long a request for the status may take. A watch gives up sooner, to say that it is stale.
const (
	StatusTimeout = 30 * time.Second
	WatchTimeout  = 3 * time.Second
)

// FetchStatus returns the status of the cluster with the given services, or with all.
func FetchStatus(ctx context.Context, docker command.Cli, timeout time.Duration, services []string) (s satl.Status, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("no answer within %s", timeout))
	defer cancel()
	err = Call(ctx, docker, http.MethodGet, "/status?"+url.Values{"service": services}.Encode(), nil, &s)
	return s, err
}

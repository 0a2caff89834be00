// SPDX-License-Identifier: BSD-2-Clause

package operator

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"

	"satld/internal/model/oneoff"
)

// EnvOneOff has the ID that Run was given, in the environment of its command.
const EnvOneOff = "ONE_OFF"

// Run runs a one-off command of a service. API must be able to upgrade a connection.
func (o *Operator) Run(ctx context.Context, name, id string) (exit oneoff.Exit, err error) {
	body, err := json.Marshal(oneoff.Request{Command: []string{"work"}, Env: []string{EnvOneOff + "=" + id}, NoInit: true})
	if err != nil {
		return exit, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://satld/satl/v1/services/"+name+"/run", bytes.NewReader(body))
	if err != nil {
		return exit, err
	}
	req.Header = http.Header{"Content-Type": {"application/json"}, "Connection": {"Upgrade"}, "Upgrade": {"tcp"}}
	resp, err := o.API.RoundTrip(req)
	if err != nil {
		return exit, err
	}
	defer resp.Body.Close()
	if conn, upgraded := resp.Body.(io.ReadWriteCloser); upgraded {
		return oneoff.NewClient(conn).Wait(ctx, http.NoBody, io.Discard, io.Discard)
	}
	answer, err := io.ReadAll(resp.Body)
	if err != nil {
		return exit, err
	}
	return exit, &Refusal{resp.StatusCode, string(bytes.TrimSpace(answer))}
}

// SPDX-License-Identifier: BSD-2-Clause

package replicated

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
)

// etcd uses the JSON gateway of etcd's API.
type etcd struct{ client }

type etcdRequest struct {
	Key          []byte `json:"key"`
	Value        []byte `json:"value,omitempty"`
	RangeEnd     []byte `json:"range_end,omitempty"`
	Serializable bool   `json:"serializable,omitempty"` // the member answers without asking the others
}

type etcdResponse struct{ KVs []struct{ Value []byte } }

func (etcd) String() string { return "etcd" }

func (e etcd) call(ctx context.Context, slot int, method string, in etcdRequest) (out etcdResponse, err error) {
	body, err := json.Marshal(in)
	if err != nil {
		return out, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, fmt.Sprintf("http://etcd%d:2379/v3/kv/%s", slot, method), bytes.NewReader(body))
	if err != nil {
		return out, err
	}
	transport := http.Transport{DialContext: e.dial, DisableKeepAlives: true}
	defer transport.CloseIdleConnections() // also ends a dial that outlasts the request
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return out, err
	}
	defer resp.Body.Close()
	if body, err = io.ReadAll(resp.Body); err != nil {
		return out, err
	}
	if resp.StatusCode != http.StatusOK {
		return out, fmt.Errorf("%s: %s", resp.Status, body)
	}
	err = json.Unmarshal(body, &out)
	return out, err
}

func (e etcd) write(ctx context.Context, n int) error {
	_, err := e.call(ctx, n%members+1, "put", etcdRequest{Key: fmt.Append(nil, "n", n), Value: fmt.Append(nil, n)})
	return err
}

func (e etcd) ping(ctx context.Context, slot int) error {
	_, err := e.call(ctx, slot, "range", etcdRequest{Key: []byte("n"), Serializable: true})
	return err
}

func (e etcd) read(ctx context.Context, slot int) (numbers []string, err error) {
	all, err := e.call(ctx, slot, "range", etcdRequest{Key: []byte("n"), RangeEnd: []byte("o")})
	for _, kv := range all.KVs {
		numbers = append(numbers, string(kv.Value))
	}
	return numbers, err
}

// A member can only answer read if it has a leader, and any member can take over from that.
func (etcd) canFailOver(context.Context) error { return nil }

// SPDX-License-Identifier: BSD-2-Clause

package registries

import (
	"fmt"
	"maps"
	"net/http"
	"strconv"
	"time"

	"satld/internal/model/reason"
	"satld/internal/util/loop"
)

const (
	// maxRateWait is the longest Retry-After that a request waits for. With a longer one it fails.
	maxRateWait = 30 * time.Second
	// rateTries is how often a request is sent to a registry that asks for short waits.
	rateTries = 4
	// defaultRetryAfter applies if a registry names no time, and has refused the quick retries too.
	defaultRetryAfter = time.Minute
	// maxRetryAfter is the period of Docker Hub's limits. A wrong header does not block a registry for longer.
	maxRetryAfter = 6 * time.Hour
)

// quota is what a registry limits. A login has its own quota, and Docker Hub limits GET but not HEAD.
type quota struct{ host, user, method string }

// rateLimited sends no request before the time that a registry has named with status 429.
type rateLimited struct {
	client   *Client
	registry string
	user     string
}

func (t *rateLimited) RoundTrip(req *http.Request) (*http.Response, error) {
	q := quota{req.URL.Host, t.user, req.Method}
	for try := 1; ; try++ {
		wait := t.client.remaining(q)
		if wait > maxRateWait {
			return nil, fmt.Errorf("%s%s has asked to wait for another %s", reason.RateLimited, q.host, wait.Round(time.Second))
		}
		if wait > 0 && !loop.Sleep(req.Context(), wait) {
			return nil, req.Context().Err()
		}
		resp, err := t.client.send(t.registry, req)
		if err != nil || resp.StatusCode != http.StatusTooManyRequests {
			return resp, err
		}
		wait = retryAfter(resp.Header.Get("Retry-After"), try)
		t.client.limit(q, wait)
		streamed := req.Body != nil && req.Body != http.NoBody && req.GetBody == nil
		if wait > maxRateWait || try == rateTries || streamed {
			return resp, nil
		}
		_ = resp.Body.Close() // nothing is read from it
		if req.GetBody != nil {
			req = req.Clone(req.Context())
			if req.Body, err = req.GetBody(); err != nil {
				return nil, err
			}
		}
	}
}

// retryAfter parses the header, which has seconds or a date. Without one, the wait doubles from a second: a proxy
// that limits bursts sends none.
func retryAfter(header string, try int) time.Duration {
	wait := defaultRetryAfter
	if try < rateTries {
		wait = time.Second << (try - 1)
	}
	if seconds, err := strconv.ParseUint(header, 10, 32); err == nil {
		wait = time.Duration(seconds) * time.Second
	} else if at, err := http.ParseTime(header); err == nil {
		wait = time.Until(at)
	}
	return min(max(wait, time.Second), maxRetryAfter)
}

func (c *Client) limit(q quota, wait time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.limited, func(_ quota, until time.Time) bool { return time.Until(until) <= 0 })
	c.limited[q] = loop.Later(c.limited[q], time.Now().Add(wait))
}

func (c *Client) remaining(q quota) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Until(c.limited[q])
}

// SPDX-License-Identifier: BSD-2-Clause

package notify

import (
	"cmp"
	"crypto/x509"
	"net/url"
	"reflect"
	"strconv"
	"strings"
	"time"

	"satld/api/satl"
	"satld/internal/util/fault"
)

// The default and the range of Webhook.After and Heartbeat.Interval. A minute outlasts the replacement of a task.
const (
	defaultTime  = time.Minute
	shortestTime = time.Second
	longestTime  = 24 * time.Hour
)

// The limits of a receiver, in bytes.
const (
	maxURL = 2048
	maxCA  = 64 << 10
)

// settings are the receivers of a cluster, each of which may be nil, and its mutes.
type settings struct {
	Webhook   *satl.Webhook   `json:",omitempty"`
	Heartbeat *satl.Heartbeat `json:",omitempty"`
	Mutes     mutes           `json:",omitempty"`
}

func (s settings) hasReceiver() bool { return s.Webhook != nil || s.Heartbeat != nil }

// Change sets or removes receivers and mutes.
type Change struct {
	Webhook                        *satl.Webhook
	Heartbeat                      *satl.Heartbeat
	RemoveWebhook, RemoveHeartbeat bool
	Mutes                          mutes `json:",omitempty"` // one without a time is removed
}

// of returns settings with the change made.
func (c Change) of(s settings) settings {
	if c.Webhook != nil || c.RemoveWebhook {
		s.Webhook = c.Webhook
	}
	if c.Heartbeat != nil || c.RemoveHeartbeat {
		s.Heartbeat = c.Heartbeat
	}
	s.Mutes = s.Mutes.with(c.Mutes).active(time.Now())
	return s
}

func (s settings) equal(o settings) bool { return reflect.DeepEqual(s, o) }

// admit checks the receivers, and adds their defaults.
func (c Change) admit() error {
	if h := c.Heartbeat; h != nil {
		if _, err := checkReceiver(h.Receiver); err != nil {
			return err
		}
		if err := admitTime("the interval", &h.Interval); err != nil {
			return err
		}
	}
	w := c.Webhook
	if w == nil {
		return nil
	}
	u, err := checkReceiver(w.Receiver)
	if err != nil {
		return err
	}
	known := map[string]satl.WebhookType{"hooks.slack.com": satl.WebhookSlack, "ntfy.sh": satl.WebhookNtfy}
	switch w.Type = cmp.Or(w.Type, known[strings.ToLower(u.Hostname())], satl.WebhookJSON); w.Type {
	case satl.WebhookJSON, satl.WebhookSlack:
	case satl.WebhookNtfy:
		if strings.Trim(u.Path, "/") == "" {
			return fault.Invalid("the URL has no topic: for ntfy, use https://HOST/TOPIC")
		}
	default:
		return fault.Invalid("unknown type of webhook: use json, slack or ntfy")
	}
	return admitTime("the time before a message", &w.After)
}

func admitTime(what string, d *time.Duration) error {
	if *d = cmp.Or(*d, defaultTime); *d < shortestTime || *d > longestTime {
		return fault.Invalid("%s is %v: it must be between 1s and 24h", what, *d)
	}
	return nil
}

// checkReceiver parses the URL of a receiver. Its errors do not quote it.
func checkReceiver(r satl.Receiver) (*url.URL, error) {
	u, err := url.Parse(r.URL)
	switch {
	case len(r.URL) > maxURL:
		return nil, fault.Invalid("the URL has %d bytes: the limit is %d", len(r.URL), maxURL)
	case err != nil, strings.Contains(r.URL, " "):
		return nil, fault.Invalid("the URL is malformed: check its host and port, and percent-encode spaces and special characters")
	case u.Scheme != "http" && u.Scheme != "https", u.Hostname() == "":
		return nil, fault.Invalid("the URL must begin with http:// or https:// and a host")
	case u.Fragment != "":
		return nil, fault.Invalid("the URL has a #, and what follows would not be sent: write it as %%23")
	case len(r.CA) > maxCA:
		return nil, fault.Invalid("the CA has %d bytes: the limit is %d", len(r.CA), maxCA)
	case r.CA != "" && u.Scheme != "https":
		return nil, fault.Invalid("a CA needs a URL with https://")
	case strings.Contains(r.CA, "PRIVATE KEY"):
		return nil, fault.Invalid("the CA contains a private key: give only its certificate")
	case r.CA != "" && !x509.NewCertPool().AppendCertsFromPEM([]byte(r.CA)):
		return nil, fault.Invalid("the CA contains no certificate in PEM format")
	}
	if port, err := strconv.ParseUint(cmp.Or(u.Port(), "80"), 10, 16); err != nil || port == 0 {
		return nil, fault.Invalid("the URL's port must be between 1 and 65535")
	}
	return u, nil
}

// redact drops what is secret of a receiver's URL.
func redact(r *satl.Receiver) {
	u, err := url.Parse(r.URL)
	if r.URL = "[secret]"; err == nil {
		r.URL = u.Scheme + "://" + u.Host + "/[secret]"
	}
}

// SPDX-License-Identifier: BSD-2-Clause

// Package apiclient sends the requests to satld that docker's client has no method for.
package apiclient

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/client"

	"satld/internal/model/oneoff"
	"satld/internal/model/refusal"
	"satld/internal/util/release"
)

// ownAPI is the prefix of the paths that Docker does not have.
const ownAPI = "/satl/v1"

// maxResponse is the maximum size in bytes of a response of satld's own API.
const maxResponse = 64 << 20

// Call sends a request to satld's own API, at /satl/v1 + path, with in as its JSON
// body, and decodes the response into out. Both may be nil. An io.Reader is sent as an
// archive. If the daemon returns an error, Call returns its message, with the class
// of errdefs for the statuses 404, 409 and 501, and as a refusal.Error if it is about a part of a file.
func Call(ctx context.Context, docker command.Cli, method, path string, in, out any) error {
	return CallAPI(ctx, docker, method, ownAPI+path, in, out)
}

// CallAPI is like Call, for any path of the API.
func CallAPI(ctx context.Context, docker command.Cli, method, path string, in, out any) error {
	resp, err := requestAPI(ctx, docker, method, path, in)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	if err != nil {
		return fmt.Errorf("read the response to %s %s: %w", method, path, err)
	}
	if out == nil {
		return nil
	}
	if err := json.Unmarshal(data, out); err != nil {
		return fmt.Errorf("decode the response to %s %s: %w", method, path, err)
	}
	return nil
}

// Request is like Call, but returns the response. The caller reads and closes its body.
func Request(ctx context.Context, docker command.Cli, method, path string, in any) (*http.Response, error) {
	return requestAPI(ctx, docker, method, ownAPI+path, in)
}

func requestAPI(ctx context.Context, docker command.Cli, method, path string, in any) (*http.Response, error) {
	if name := nameWithSlash(path); name != "" {
		return nil, errdefs.ErrNotFound.WithMessage(fmt.Sprintf("not found: %s (names do not contain /)", name))
	}
	if route, _, _ := strings.Cut(path, "?"); strings.HasSuffix(route, "/") || strings.Contains(route, "//") {
		return nil, errors.New("the name is empty")
	}
	c := docker.Client()
	host, err := client.ParseHostURL(c.DaemonHost())
	if err != nil {
		return nil, err
	}
	target := url.URL{Scheme: "http", Host: host.Host}
	if host.Scheme == "unix" {
		target.Host = client.DummyHost // ignored by the transport, which dials the socket
	}
	if at := docker.DockerEndpoint(); host.Scheme == "tcp" && (at.TLSData != nil || at.SkipTLSVerify) {
		target.Scheme = "https"
	}
	body, contentType := io.Reader(http.NoBody), ""
	if archive, ok := in.(io.Reader); ok {
		body, contentType = archive, "application/x-tar"
	} else if in != nil {
		data, err := json.Marshal(in)
		if err != nil {
			return nil, err
		}
		body, contentType = bytes.NewReader(data), "application/json"
	}
	req, err := http.NewRequestWithContext(ctx, method, target.String()+path, body)
	if err != nil {
		return nil, err
	}
	if contentType != "" {
		req.Header.Set("Content-Type", contentType)
	}
	if _, ok := in.(Upgrading); ok {
		req.Header.Set("Connection", "Upgrade")
		req.Header.Set("Upgrade", "tcp")
	}
	resp, err := c.HTTPClient().Do(req)
	if err != nil {
		return nil, connectError(c.DaemonHost(), err)
	}
	if resp.StatusCode < http.StatusBadRequest {
		return resp, nil
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	if err != nil {
		return nil, fmt.Errorf("read the response to %s %s: %w", method, path, err)
	}
	return nil, responseError(resp.StatusCode, data)
}

// connectError returns the error of a request. If satl could not connect to the daemon,
// the text is that of docker's commands.
func connectError(host string, err error) error {
	if e := new(url.Error); errors.As(err, &e) {
		err = fmt.Errorf("the request to satld failed: %w", e.Err) // the URL means nothing to users
	}
	dial := new(net.OpError)
	switch {
	case !errors.As(err, &dial) || dial.Op != "dial":
		return err
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("permission denied while trying to connect to satld's socket at %s", host)
	}
	return fmt.Errorf("Cannot connect to satld at %s. Is it running?", host) //nolint:staticcheck // in the form of the docker CLI
}

// responseError returns the error for a response with an error status.
func responseError(status int, body []byte) error {
	var e refusal.Response
	if err := json.Unmarshal(body, &e); err != nil || e.Message == "" {
		e.Message = strings.TrimSpace(http.StatusText(status) + " " + string(body))
	}
	if status == http.StatusNotFound && e.Message == "page not found" {
		return errdefs.ErrNotImplemented.WithMessage("the daemon does not support this command: it is an older satld, or not satld. " +
			"Upgrade satld, or use the satl of its release: this one needs satld " + release.Previous + " or later")
	}
	err := withClass(status, "Error response from daemon: "+e.Message)
	if e.Refusal != nil {
		return e.Refusal.Mark(err)
	}
	return err
}

func withClass(status int, message string) error {
	switch status {
	case http.StatusNotFound:
		return errdefs.ErrNotFound.WithMessage(message)
	case http.StatusConflict:
		return errdefs.ErrConflict.WithMessage(message)
	case http.StatusNotImplemented:
		return errdefs.ErrNotImplemented.WithMessage(message)
	}
	return errors.New(message)
}

// ObjectPath returns the path of an object in satld's own API, followed by rest.
func ObjectPath(kind, name, rest string) string {
	return "/" + kind + "/" + url.PathEscape(name) + rest
}

// nameWithSlash returns the name in an object's path that contains a slash, or "". No
// object has such a name, and the API has no route for one.
func nameWithSlash(path string) string {
	path, _, _ = strings.Cut(path, "?")
	for part := range strings.SplitSeq(path, "/") {
		if name, err := url.PathUnescape(part); err == nil && strings.Contains(name, "/") {
			return name
		}
	}
	return ""
}

// Upgrading is the body of a request whose connection the daemon takes over.
type Upgrading struct{ oneoff.Request }

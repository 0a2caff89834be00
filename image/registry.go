// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"

	"satld/internal/host/registries"
	"satld/internal/model/reason"
	"satld/internal/util/fault"
)

// listAt returns a manifest list whose nested lists are in a registry.
func listAt(ctx context.Context, source registries.Source, raw []byte) manifestList {
	return manifestList{raw, func(digest v1.Hash) ([]byte, error) {
		desc, err := source.Child(digest).Manifest(ctx)
		if err != nil {
			return nil, err
		}
		return desc.Manifest, nil
	}}
}

// registryError converts a registry's error, or the failure to reach it, to
// Docker's message and class.
func registryError(ctx context.Context, named reference.Named, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	err = registries.WithRealURLs(err)
	var answer *transport.Error
	var network *net.OpError // not net.Error, which every errno implements, ENOSPC included
	var request *url.Error
	switch {
	case errors.As(err, &answer):
		return answerError(named, answer)
	case errors.As(err, &network), errors.As(err, &request), errors.Is(err, registries.ErrBroken), errors.Is(err, io.ErrUnexpectedEOF):
		return fault.AsUnavailable(err)
	case errdefs.IsNotFound(err), errdefs.IsInvalidArgument(err): // ours, and complete
		return err
	}
	return fmt.Errorf("%s: %w", reference.FamiliarString(named), err)
}

func answerError(named reference.Named, answer *transport.Error) error {
	said := fmt.Sprintf("unexpected status %d %s", answer.StatusCode, http.StatusText(answer.StatusCode))
	code := transport.ErrorCode("")
	if len(answer.Errors) > 0 {
		code = answer.Errors[0].Code
		said = strings.ToLower(strings.ReplaceAll(string(code), "_", " "))
		if m := answer.Errors[0].Message; m != "" {
			said += ": " + m
		}
	}
	repo, full := reference.FamiliarName(named), reference.FamiliarString(named)
	switch {
	case code == transport.ManifestUnknownErrorCode:
		return fault.NotFound("manifest for %s not found: %s", full, said)
	case code == transport.NameUnknownErrorCode:
		return fault.NotFound("repository %s not found: %s", repo, said)
	case code == transport.DeniedErrorCode, answer.StatusCode == http.StatusForbidden:
		return fault.NotFound("pull access denied for %s, repository does not exist or may require 'docker login': %s", repo, said)
	case code == transport.UnauthorizedErrorCode, answer.StatusCode == http.StatusUnauthorized:
		if code == "" {
			said = "unauthorized: authentication required"
		}
		return errUnauthenticated("%s: %s", full, said)
	case answer.StatusCode == http.StatusNotFound:
		return fault.NotFound("manifest for %s not found: manifest unknown: %s", full, said)
	case answer.StatusCode == http.StatusTooManyRequests:
		return fault.Unavailable("%s%s: %s", reason.RateLimited, full, said)
	case answer.StatusCode >= 500:
		return fault.AsUnavailable(fmt.Errorf("%s: %s", full, said))
	}
	return fmt.Errorf("%s: %w", full, answer)
}

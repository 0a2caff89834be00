// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/distribution/reference"
	buildtypes "github.com/docker/docker/api/types/build"
	"github.com/docker/docker/api/types/registry"
	"github.com/moby/buildkit/client"

	"satld/build"
	"satld/image"
	"satld/network"
)

// Builder builds images: build.Builder.
type Builder interface {
	// Ready returns why builds are not possible.
	Ready() error
	// ServeGRPC serves BuildKit's API on a connection, and returns at once.
	ServeGRPC(conn net.Conn)
	ServeSession(w http.ResponseWriter, r *http.Request) error
	Build(ctx context.Context, archive io.ReadCloser, o build.Options, out io.Writer) (imageID string, err error)
	BuildInSession(ctx context.Context, session string, archive io.ReadCloser, o build.Options, outputs []build.Output, status func([]byte) error) (imageID string, err error)
	Usage(ctx context.Context) ([]*client.UsageInfo, error)
	Prune(ctx context.Context, p build.Prune) ([]client.UsageInfo, error)
}

// buildHandler serves `docker build`, with and without buildx.
type buildHandler struct {
	builder Builder
	joiner  *networkJoiner
	running sync.Map // the functions that cancel builds, by the ID that the client chose
	uploads uploads
}

func (h *buildHandler) routes(r routes) {
	local := r.whileLoading()
	local.post("/build", h.build)
	local.post("/build/prune", h.prune)
	local.post("/build/cancel", h.cancel)
	local.post("/session", func(w http.ResponseWriter, r *http.Request) error {
		if r.Header.Get("Upgrade") == "" {
			return errInvalid("the request does not ask for another protocol")
		}
		return h.builder.ServeSession(hijackable{w}, r)
	})
	local.post("/grpc", h.grpc)
}

// grpc gives buildx a connection to the solver.
func (h *buildHandler) grpc(w http.ResponseWriter, r *http.Request) error {
	if !strings.EqualFold(r.Header.Get("Upgrade"), "h2c") {
		return errInvalid("the request does not ask for the protocol h2c")
	}
	if err := h.builder.Ready(); err != nil {
		return err
	}
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return fmt.Errorf("hijack connection of %s: %w", r.URL.Path, err)
	}
	markStarted(w)
	_ = conn.SetDeadline(time.Time{})
	if _, err := io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n"); err != nil {
		conn.Close()
		return nil // the client is gone
	}
	h.builder.ServeGRPC(conn)
	return nil
}

// build builds an image from the context in the request's body.
func (h *buildHandler) build(w http.ResponseWriter, r *http.Request) error {
	if id, ok := strings.CutPrefix(r.URL.Query().Get("buildid"), uploadPrefix); ok {
		return h.uploads.give(r.Context(), id, r.Body)
	}
	o, err := buildOptions(r)
	if err != nil {
		return err
	}
	if o.Network, err = h.network(r.Context(), o.Network); err != nil {
		return err
	}
	// The context is still being read when the first output is sent.
	if err := http.NewResponseController(w).EnableFullDuplex(); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return err
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	if id := r.URL.Query().Get("buildid"); id != "" {
		h.running.Store(id, cancel)
		defer h.running.Delete(id)
	}
	if r.URL.Query().Get("version") == string(buildtypes.BuilderBuildKit) {
		return h.buildInSession(ctx, newProgressStream(w, cancel), r, o)
	}
	out := &buildOutput{progressStream: newProgressStream(w, cancel), quiet: queryBool(r, "q")}
	id, err := h.builder.Build(ctx, r.Body, o, out)
	if err != nil {
		if out.hidden.Len() > 0 {
			out.text(out.hidden.String())
		}
		return out.end(err)
	}
	out.built(id, o.Tags)
	return out.end(nil)
}

// network returns the value of build.Options.Network for a client's network mode.
func (h *buildHandler) network(ctx context.Context, mode string) (string, error) {
	if strings.HasPrefix(mode, "container:") {
		return "", errNotSupported("the network of a container is not supported for builds: use a bridge network, host or none")
	}
	n, err := h.joiner.find(ctx, cmp.Or(mode, network.DefaultID))
	switch {
	case err != nil || n.ID == network.DefaultID:
		return "", err
	case n.host || n.ID == network.NoneID:
		return n.Name, nil
	case n.Bridge == "" || n.VNI != 0:
		return "", errNotSupported("overlay network %s is not supported for builds: use a bridge network, host or none", n.Name)
	}
	return n.ID, nil
}

// cancel ends a build. Only clients with a session need that; others close the connection.
func (h *buildHandler) cancel(_ http.ResponseWriter, r *http.Request) error {
	id := r.URL.Query().Get("id")
	if id == "" {
		return errInvalid("build ID not provided")
	}
	cancel, ok := h.running.Load(id)
	if !ok {
		return errNotFound("no build with ID %s", id)
	}
	cancel.(context.CancelFunc)()
	return nil
}

// buildOptions reads the query of a build.
func buildOptions(r *http.Request) (build.Options, error) {
	q := r.URL.Query()
	o := build.Options{
		Remote: q.Get("remote"), Dockerfile: q.Get("dockerfile"), Target: q.Get("target"), Platform: q.Get("platform"),
		NoCache: queryBool(r, "nocache"), Pull: queryBool(r, "pull"), Auth: buildAuth(r.Header.Get("X-Registry-Config")),
		Network: q.Get("networkmode"), ExtraHosts: q["extrahosts"], CgroupParent: q.Get("cgroupparent"),
	}
	if queryBool(r, "squash") {
		return o, errNotSupported("squashing layers is not supported")
	}
	inSession := q.Get("version") == string(buildtypes.BuilderBuildKit)
	if o.Remote == "client-session" || inSession && o.Remote == uploadRequest {
		o.Remote = ""
	}
	if inSession != (q.Get("session") != "") {
		return o, errInvalid("BuildKit (version=2) needs a session, and only BuildKit can use one")
	}
	if !inSession && q.Get("outputs") != "" {
		return o, errNotSupported("build outputs are only supported with BuildKit")
	}
	if len(q["securityopt"]) > 0 || q.Get("isolation") != "" && q.Get("isolation") != "default" {
		return o, errNotSupported("security options and isolation are not supported for builds")
	}
	if _, err := image.ParsePlatform(o.Platform); err != nil {
		return o, err
	}
	for _, t := range q["t"] {
		if t == "" {
			continue
		}
		name, err := repoTag(t, "")
		if err != nil {
			return o, err
		}
		o.Tags = append(o.Tags, reference.FamiliarString(name))
	}
	if err := buildLimits(q, &o); err != nil {
		return o, err
	}
	for _, in := range []struct {
		param string
		into  any
	}{{"buildargs", &o.Args}, {"labels", &o.Labels}, {"cachefrom", &o.CacheFrom}, {"ulimits", &o.Ulimits}} {
		if err := queryJSON(q, in.param, in.into); err != nil {
			return o, err
		}
	}
	if slices.Contains(o.Ulimits, nil) {
		return o, errInvalid("invalid ulimits: null")
	}
	return o, nil
}

func queryJSON(q url.Values, param string, into any) error {
	if text := q.Get(param); text != "" {
		if err := json.Unmarshal([]byte(text), into); err != nil {
			return errInvalid("invalid %s: %v", param, err)
		}
	}
	return nil
}

// buildLimits reads the limits for the steps of a build.
func buildLimits(q url.Values, o *build.Options) error {
	var shares, quota, period int64
	for param, into := range map[string]*int64{
		"shmsize": &o.ShmSize, "memory": &o.Limits.MemoryBytes, "memswap": &o.Limits.MemorySwap,
		"cpushares": &shares, "cpuquota": &quota, "cpuperiod": &period,
	} {
		if text := q.Get(param); text != "" {
			var err error
			if *into, err = strconv.ParseInt(text, 10, 64); err != nil {
				return errInvalid("invalid %s: %q is not a number", param, text)
			}
		}
	}
	o.Limits.CPUShares, o.Limits.CPUQuota, o.Limits.CPUPeriod = uint64(shares), quota, uint64(period)
	o.Limits.CPUs, o.Limits.MemoryNodes = q.Get("cpusetcpus"), q.Get("cpusetmems")
	return nil
}

// buildAuth returns the credentials for registries in a header that has those of several.
// Unreadable ones are ignored, as in requestAuth.
func buildAuth(header string) func(host string) image.Auth {
	all := map[string]registry.AuthConfig{}
	if data, err := base64.URLEncoding.DecodeString(header); err == nil {
		_ = json.Unmarshal(data, &all)
	}
	return func(domain string) image.Auth {
		for server, a := range all {
			host, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(server, "https://"), "http://"), "/")
			if host == domain || domain == "registry-1.docker.io" && host == "index.docker.io" {
				return authOf(a)
			}
		}
		return image.Auth{}
	}
}

// buildOutput reports a build as Docker's stream of messages. A quiet build only reports the
// image, and everything after a failure.
type buildOutput struct {
	*progressStream
	quiet  bool
	hidden strings.Builder
}

// Write implements io.Writer for the progress of a build.
func (o *buildOutput) Write(text []byte) (int, error) {
	if o.quiet {
		return o.hidden.Write(text)
	}
	o.text(string(text))
	return len(text), nil
}

func (o *buildOutput) built(id string, tags []string) {
	if o.quiet {
		o.text(id + "\n")
		return
	}
	o.aux("", buildtypes.Result{ID: id})
	o.text(fmt.Sprintf("Successfully built %s\n", shortID(strings.TrimPrefix(id, "sha256:"))))
	for _, t := range tags {
		o.text(fmt.Sprintf("Successfully tagged %s\n", t))
	}
}

// SPDX-License-Identifier: BSD-2-Clause

// Package builds serves `docker build`, with and without buildx, and the build cache.
package builds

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

	buildtypes "github.com/docker/docker/api/types/build"
	"github.com/docker/docker/api/types/registry"
	"github.com/docker/docker/pkg/stringid"
	"github.com/moby/buildkit/client"
	gatewayapi "github.com/moby/buildkit/frontend/gateway/pb"

	"satld/api/internal/admit"
	"satld/api/internal/httpx"
	"satld/build"
	"satld/build/request"
	"satld/cluster/networkops"
	"satld/image"
	"satld/internal/model/credentials"
	"satld/internal/util/fault"
	"satld/network"
)

// Backend builds images.
type Backend interface {
	// Ready returns why builds are not possible.
	Ready() error
	// ServeGRPC serves BuildKit's API on a connection, and returns at once.
	ServeGRPC(conn net.Conn)
	ServeSession(w http.ResponseWriter, r *http.Request) error
	Build(ctx context.Context, archive io.ReadCloser, o request.Options, out io.Writer) (imageID string, err error)
	BuildInSession(ctx context.Context, session string, archive io.ReadCloser, o request.Options, outputs []build.Output, status func([]byte) error) (imageID string, err error)
	Usage(ctx context.Context) ([]*client.UsageInfo, error)
	Prune(ctx context.Context, p build.Prune) ([]client.UsageInfo, error)
}

// Handler serves builds.
type Handler struct {
	Builder Backend
	Joiner  networkops.Joiner

	running sync.Map // the functions that cancel builds, by the ID that the client chose
	uploads uploads
}

// Routes registers the routes.
func (h *Handler) Routes(r httpx.Router) {
	local := r.WhileLoading()
	local.Post("/build", h.build)
	local.Post("/build/prune", h.prune)
	local.Post("/build/cancel", h.cancel)
	local.Post("/session", func(w http.ResponseWriter, r *http.Request) error {
		if r.Header.Get("Upgrade") == "" {
			return fault.Invalid("the request does not ask for another protocol")
		}
		return h.Builder.ServeSession(w, r)
	})
	local.Post("/grpc", h.grpc)
}

// grpc gives buildx a connection to the solver.
func (h *Handler) grpc(w http.ResponseWriter, r *http.Request) error {
	if !strings.EqualFold(r.Header.Get("Upgrade"), "h2c") {
		return fault.Invalid("the request does not ask for the protocol h2c")
	}
	if err := h.Builder.Ready(); err != nil {
		return err
	}
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return fmt.Errorf("hijack connection of %s: %w", r.URL.Path, err)
	}
	httpx.MarkStarted(w)
	_ = conn.SetDeadline(time.Time{})
	if _, err := io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n"); err != nil {
		conn.Close()
		return nil // the client is gone
	}
	h.Builder.ServeGRPC(conn)
	return nil
}

// build builds an image from the context in the request's body.
func (h *Handler) build(w http.ResponseWriter, r *http.Request) error {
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
		return h.buildInSession(ctx, httpx.NewProgress(w, cancel), r, o)
	}
	out := &buildOutput{Progress: httpx.NewProgress(w, cancel), quiet: httpx.QueryBool(r, "q")}
	id, err := h.Builder.Build(ctx, r.Body, o, out)
	if err != nil {
		if out.hidden.Len() > 0 {
			out.Text(out.hidden.String())
		}
		return end(out.Progress, err)
	}
	out.built(id, o.Tags)
	return out.End(nil)
}

// end ends the stream of a build, with the exit code of a step that has failed.
func end(out *httpx.Progress, err error) error {
	if exit, ok := errors.AsType[*gatewayapi.ExitError](err); ok {
		out.Code = int(exit.ExitCode)
	}
	return out.End(err)
}

// network returns the value of build.Options.Network for a client's network mode.
func (h *Handler) network(ctx context.Context, mode string) (string, error) {
	if strings.HasPrefix(mode, "container:") {
		return "", fault.NotSupported("the network of a container is not supported for builds: use a bridge network, host or none")
	}
	n, err := h.Joiner.Join(ctx, cmp.Or(mode, network.DefaultID))
	switch {
	case err != nil || n.ID == network.DefaultID:
		return "", err
	case n.Host || n.ID == network.NoneID:
		return n.Name, nil
	case n.OnLAN():
		return "", fault.NotSupported("macvlan network %s is not supported for builds: use a bridge network, host or none", n.Name)
	case n.Bridge == "" || n.VNI != 0:
		return "", fault.NotSupported("overlay network %s is not supported for builds: use a bridge network, host or none", n.Name)
	}
	return n.ID, nil
}

// cancel ends a build. Only clients with a session need that; others close the connection.
func (h *Handler) cancel(_ http.ResponseWriter, r *http.Request) error {
	id := r.URL.Query().Get("id")
	if id == "" {
		return fault.Invalid("build ID not provided")
	}
	cancel, ok := h.running.Load(id)
	if !ok {
		return fault.NotFound("no build with ID %s", id)
	}
	cancel.(context.CancelFunc)()
	return nil
}

// buildOptions reads the query of a build.
func buildOptions(r *http.Request) (request.Options, error) {
	q := r.URL.Query()
	o := request.Options{
		Remote: q.Get("remote"), Dockerfile: q.Get("dockerfile"), Target: q.Get("target"), Platform: q.Get("platform"),
		NoCache: httpx.QueryBool(r, "nocache"), Pull: httpx.QueryBool(r, "pull"), Auth: buildAuth(r.Header.Get("X-Registry-Config")),
		Network: q.Get("networkmode"), ExtraHosts: q["extrahosts"], CgroupParent: q.Get("cgroupparent"),
	}
	if httpx.QueryBool(r, "squash") {
		return o, fault.NotSupported("squashing layers is not supported")
	}
	inSession := q.Get("version") == string(buildtypes.BuilderBuildKit)
	if o.Remote == "client-session" || inSession && o.Remote == uploadRequest {
		o.Remote = ""
	}
	if inSession != (q.Get("session") != "") {
		return o, fault.Invalid("BuildKit (version=2) needs a session, and only BuildKit can use one")
	}
	if !inSession && q.Get("outputs") != "" {
		return o, fault.NotSupported("build outputs are only supported with BuildKit")
	}
	if len(q["securityopt"]) > 0 || q.Get("isolation") != "" && q.Get("isolation") != "default" {
		return o, fault.NotSupported("security options and isolation are not supported for builds")
	}
	if _, err := image.ParsePlatform(o.Platform); err != nil {
		return o, err
	}
	for _, t := range q["t"] {
		if t == "" {
			continue
		}
		name, err := admit.RepoTag(t, "")
		if err != nil {
			return o, err
		}
		o.Tags = append(o.Tags, name)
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
		return o, fault.Invalid("invalid ulimits: null")
	}
	return o, nil
}

func queryJSON(q url.Values, param string, into any) error {
	if text := q.Get(param); text != "" {
		if err := json.Unmarshal([]byte(text), into); err != nil {
			return fault.Invalid("invalid %s: %v", param, err)
		}
	}
	return nil
}

// buildLimits reads the limits for the steps of a build.
func buildLimits(q url.Values, o *request.Options) error {
	var shares, quota, period int64
	for param, into := range map[string]*int64{
		"shmsize": &o.ShmSize, "memory": &o.Limits.MemoryBytes, "memswap": &o.Limits.MemorySwap,
		"cpushares": &shares, "cpuquota": &quota, "cpuperiod": &period,
	} {
		if text := q.Get(param); text != "" {
			var err error
			if *into, err = strconv.ParseInt(text, 10, 64); err != nil {
				return fault.Invalid("invalid %s: %q is not a number", param, text)
			}
		}
	}
	o.Limits.CPUShares, o.Limits.CPUQuota, o.Limits.CPUPeriod = uint64(shares), quota, uint64(period)
	o.Limits.CPUs, o.Limits.MemoryNodes = q.Get("cpusetcpus"), q.Get("cpusetmems")
	return nil
}

// buildAuth returns the credentials for registries in a header that has those of several.
// Unreadable ones are ignored, as in httpx.RequestAuth.
func buildAuth(header string) func(host string) credentials.Registry {
	all := map[string]registry.AuthConfig{}
	if data, err := base64.URLEncoding.DecodeString(header); err == nil {
		_ = json.Unmarshal(data, &all)
	}
	return func(domain string) credentials.Registry {
		for server, a := range all {
			host, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(server, "https://"), "http://"), "/")
			if host == domain || domain == "registry-1.docker.io" && host == "index.docker.io" {
				return credentials.FromDocker(a)
			}
		}
		return credentials.Registry{}
	}
}

// buildOutput reports a build as Docker's stream of messages. A quiet build only reports the
// image, and everything after a failure.
type buildOutput struct {
	*httpx.Progress
	quiet  bool
	hidden strings.Builder
}

// Write implements io.Writer for the progress of a build.
func (o *buildOutput) Write(text []byte) (int, error) {
	if o.quiet {
		return o.hidden.Write(text)
	}
	o.Text(string(text))
	return len(text), nil
}

func (o *buildOutput) built(id string, tags []string) {
	if o.quiet {
		o.Text(id + "\n")
		return
	}
	o.Aux("", buildtypes.Result{ID: id})
	o.Text(fmt.Sprintf("Successfully built %s\n", stringid.TruncateID(id)))
	for _, t := range tags {
		o.Text(fmt.Sprintf("Successfully tagged %s\n", t))
	}
}

// prune deletes unused records of the build cache. `docker system prune` calls it too.
func (h *Handler) prune(w http.ResponseWriter, r *http.Request) error {
	p := build.Prune{All: httpx.QueryBool(r, "all")}
	for _, name := range []string{"keep-storage", "reserved-space"} { // the older name, and the newer one
		if text := r.URL.Query().Get(name); text != "" {
			var err error
			if p.Keep, err = strconv.ParseInt(text, 10, 64); err != nil {
				return fault.Invalid("invalid %s: %q is not a number", name, text)
			}
		}
	}
	filters, err := httpx.ParseFilters(r, "until", "unused-for", "id", "parent", "type", "description", "inuse", "shared", "private")
	if err != nil {
		return err
	}
	for _, name := range filters.Keys() {
		for _, value := range filters.Get(name) {
			switch name {
			case "until", "unused-for":
				if p.Unused, err = time.ParseDuration(value); err != nil {
					return fault.Invalid("invalid filter %s=%s: %v", name, value, err)
				}
			case "inuse", "shared", "private":
				p.Filters = append(p.Filters, name)
			default:
				p.Filters = append(p.Filters, name+"=="+value)
			}
		}
	}
	deleted, err := h.Builder.Prune(r.Context(), p)
	if err != nil {
		return err
	}
	out := buildtypes.CachePruneReport{}
	for _, u := range deleted {
		out.CachesDeleted = append(out.CachesDeleted, u.ID)
		out.SpaceReclaimed += uint64(u.Size)
	}
	return httpx.WriteJSON(w, http.StatusOK, &out)
}

// Usage returns the records of the build cache for `docker system df`.
func (h *Handler) Usage(ctx context.Context) ([]*buildtypes.CacheRecord, error) {
	records, err := h.Builder.Usage(ctx)
	out := []*buildtypes.CacheRecord{}
	for _, u := range records {
		out = append(out, &buildtypes.CacheRecord{
			ID: u.ID, Parents: u.Parents, Type: string(u.RecordType), Description: u.Description, InUse: u.InUse, Shared: u.Shared,
			Size: u.Size, CreatedAt: u.CreatedAt, LastUsedAt: u.LastUsedAt, UsageCount: u.UsageCount,
		})
	}
	return out, err
}

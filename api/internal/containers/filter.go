// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	dockernet "github.com/docker/docker/api/types/network"
	"github.com/docker/go-connections/nat"

	"satld/api/internal/httpx"
	"satld/executor"
	"satld/internal/util/fault"
)

// containerQuery selects containers for a list. Everything that needs a lookup is
// resolved before it is used.
type containerQuery struct {
	all     bool
	limit   int // 0: no limit
	filters filters.Args
	names   func(string) string // network names by ID
	own     string              // the configured name of the node's own network

	before, since string          // container IDs; "": no bound
	ancestors     map[string]bool // image IDs; nil: any
	exited        []int
	task          *bool
	publish       map[nat.Port]bool
	expose        map[nat.Port]bool
}

// query parses the query of GET /containers/json. It refuses unknown filters and
// invalid values.
func (h *Handler) query(r *http.Request) (*containerQuery, error) {
	args, err := httpx.ParseFilters(r, "ancestor", "before", "exited", "expose", "health", "id", "is-task", "label",
		"name", "network", "publish", "since", "status", "volume")
	if err != nil {
		return nil, err
	}
	limit, err := httpx.QueryInt(r, "limit", 0)
	if err != nil {
		return nil, err
	}
	q := &containerQuery{all: httpx.QueryBool(r, "all"), limit: int(max(0, limit)), filters: args, names: h.Networks.Names(), own: h.Networks.OwnName}
	for _, v := range args.Get("exited") {
		code, err := strconv.Atoi(v)
		if err != nil {
			return nil, fault.Invalid("invalid filter 'exited=%s'", v)
		}
		q.exited = append(q.exited, code)
	}
	for _, v := range args.Get("status") {
		if err := container.ValidateContainerState(v); err != nil {
			return nil, fault.Invalid("invalid filter 'status=%s': %v", v, err)
		}
		q.all = true
	}
	for _, v := range args.Get("health") {
		if err := container.ValidateHealthStatus(v); err != nil {
			return nil, fault.Invalid("invalid filter 'health=%s': %v", v, err)
		}
	}
	if args.Contains("is-task") {
		task, err := args.GetBoolOrDefault("is-task", false)
		if err != nil {
			return nil, err
		}
		q.task = &task
	}
	if q.publish, err = portFilter("publish", args.Get("publish")); err != nil {
		return nil, err
	}
	if q.expose, err = portFilter("expose", args.Get("expose")); err != nil {
		return nil, err
	}
	return q, h.resolveQuery(r, q)
}

// resolveQuery looks up the containers and images that the filters name.
func (h *Handler) resolveQuery(r *http.Request, q *containerQuery) error {
	bounds := []struct {
		to    *string
		names []string
	}{
		{&q.before, append(q.filters.Get("before"), r.URL.Query().Get("before"))},
		{&q.since, append(q.filters.Get("since"), r.URL.Query().Get("since"))},
	}
	for _, b := range bounds {
		for _, name := range b.names {
			if name == "" {
				continue
			}
			c, err := h.Containers.Get(name)
			if err != nil {
				return err
			}
			*b.to = c.ID
		}
	}
	if q.filters.Contains("ancestor") {
		q.ancestors = map[string]bool{}
		for _, ref := range q.filters.Get("ancestor") {
			if img, err := h.Images.Get(ref); err == nil {
				q.ancestors[img.ID] = true
			}
		}
	}
	return nil
}

// portFilter parses ports such as 80, 80/udp and 8000-8010/tcp.
func portFilter(name string, values []string) (map[nat.Port]bool, error) {
	ports := map[nat.Port]bool{}
	for _, v := range values {
		if strings.Contains(v, ":") {
			return nil, fault.Invalid("filter for '%s' should not contain ':': %s", name, v)
		}
		proto, port := nat.SplitProtoPort(v)
		first, last, err := nat.ParsePortRange(port)
		if err != nil {
			return nil, fault.Invalid("invalid filter '%s=%s': %v", name, v, err)
		}
		for p := first; p <= last; p++ {
			ports[nat.Port(fmt.Sprintf("%d/%s", p, proto))] = true
		}
	}
	return ports, nil
}

// choose selects from a list that is sorted newest first.
func (q *containerQuery) choose(list []executor.Snapshot) []executor.Snapshot {
	if q.before != "" {
		at := slices.IndexFunc(list, func(c executor.Snapshot) bool { return c.ID == q.before })
		list = list[at+1:]
	}
	if q.since != "" {
		if at := slices.IndexFunc(list, func(c executor.Snapshot) bool { return c.ID == q.since }); at >= 0 {
			list = list[:at]
		}
	}
	var out []executor.Snapshot
	for _, c := range list {
		if q.limit > 0 && len(out) == q.limit {
			break
		}
		if q.matches(c) {
			out = append(out, c)
		}
	}
	return out
}

func (q *containerQuery) matches(c executor.Snapshot) bool {
	if !c.State.Up() && !q.all && q.limit == 0 {
		return false
	}
	if !slices.ContainsFunc(namesOf(c), q.matchesName) {
		return false
	}
	if q.filters.Contains("id") && !slices.ContainsFunc(q.filters.Get("id"), func(prefix string) bool { return strings.HasPrefix(c.ID, prefix) }) {
		return false
	}
	if q.ancestors != nil && !q.ancestors[c.ImageID] {
		return false
	}
	if q.task != nil && *q.task != (c.TaskID != "") {
		return false
	}
	if !q.filters.MatchKVList("label", shownLabels(c)) || !q.filters.Match("status", c.State.String()) {
		return false
	}
	if len(q.exited) > 0 && (c.State.Up() || c.Started.IsZero() || !slices.Contains(q.exited, c.ExitCode)) {
		return false
	}
	return q.filters.ExactMatch("health", healthName(c)) && q.matchesVolume(c) && q.matchesNetwork(c) && q.matchesPort(c)
}

func (q *containerQuery) matchesName(name string) bool {
	return q.filters.Match("name", name) || q.filters.Match("name", strings.TrimPrefix(name, "/"))
}

// healthName returns a container's health status as the filter names it.
func healthName(c executor.Snapshot) string {
	if c.Health == nil {
		return container.NoHealthcheck
	}
	return c.Health.Status.String()
}

func (q *containerQuery) matchesVolume(c executor.Snapshot) bool {
	values := q.filters.Get("volume")
	return len(values) == 0 || slices.ContainsFunc(values, func(v string) bool {
		return slices.ContainsFunc(shownMounts(c), func(m container.MountPoint) bool {
			return m.Name == v || m.Source == v || m.Destination == v
		})
	})
}

func (q *containerQuery) matchesNetwork(c executor.Snapshot) bool {
	values := q.filters.Get("network")
	return len(values) == 0 || slices.ContainsFunc(values, func(v string) bool {
		for name, ep := range endpoints(c, q.names) {
			if name == v || v == q.own && name == dockernet.NetworkBridge || ep.NetworkID != "" && strings.HasPrefix(ep.NetworkID, v) {
				return true
			}
		}
		return false
	})
}

func (q *containerQuery) matchesPort(c executor.Snapshot) bool {
	if len(q.publish) == 0 && len(q.expose) == 0 {
		return true
	}
	return slices.ContainsFunc(listedPorts(c), func(p container.Port) bool {
		return q.publish[nat.Port(fmt.Sprintf("%d/%s", p.PublicPort, p.Type))] || q.expose[nat.Port(fmt.Sprintf("%d/%s", p.PrivatePort, p.Type))]
	})
}

// namesOf returns the names that a filter finds. Lists have only the first, because scripts read them.
func namesOf(c executor.Snapshot) []string {
	names := []string{"/" + c.Name}
	for _, name := range c.ComposeNames {
		names = append(names, "/"+name)
	}
	return names
}

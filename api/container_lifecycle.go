// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	dockerevents "github.com/docker/docker/api/types/events"
	"github.com/docker/docker/api/types/filters"

	"satld/internal/events"
)

// changeTimeout limits how long a client waits for a change that should be quick. The
// executor completes the change anyway.
const changeTimeout = time.Minute

// changeContext returns a context for a change of a container. It survives the client's
// disconnect, so that no change is left half done.
func changeContext(r *http.Request) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(r.Context()), changeTimeout)
}

func (h *containerHandler) start(w http.ResponseWriter, r *http.Request) error {
	// API 1.24 removed the host configuration from start. Bodies of up to 7 bytes
	// ("{}", "null") contain none.
	if r.ContentLength > 7 || r.ContentLength == -1 {
		return errInvalid("starting container with non-empty request body was deprecated since API v1.22 and removed in v1.24")
	}
	if r.URL.Query().Get("checkpoint") != "" {
		return errNotSupported("starting a container from a checkpoint is not supported")
	}
	ctx, cancel := changeContext(r)
	defer cancel()
	return noContent(w, clientStartError(h.containers.Start(ctx, pathVar(r, "name"))))
}

// noContent responds with 204, unless err is set.
func noContent(w http.ResponseWriter, err error) error {
	if err == nil {
		w.WriteHeader(http.StatusNoContent)
	}
	return err
}

// stopOptions parses the grace period in seconds and the signal of a stop or
// restart. A nil grace means the container's own, -1 no limit.
func stopOptions(r *http.Request) (grace *int, signal string, err error) {
	if r.URL.Query().Get("t") != "" {
		n, err := queryInt(r, "t", 0)
		if err != nil {
			return nil, "", err
		}
		seconds := int(n)
		grace = &seconds
	}
	if sinceVersion(r, "1.42") {
		signal = r.URL.Query().Get("signal")
	}
	return grace, signal, nil
}

func (h *containerHandler) stop(w http.ResponseWriter, r *http.Request) error {
	grace, signal, err := stopOptions(r)
	if err != nil {
		return err
	}
	return noContent(w, h.containers.Stop(context.WithoutCancel(r.Context()), pathVar(r, "name"), grace, signal))
}

func (h *containerHandler) restart(w http.ResponseWriter, r *http.Request) error {
	grace, signal, err := stopOptions(r)
	if err != nil {
		return err
	}
	return noContent(w, clientStartError(h.containers.Restart(context.WithoutCancel(r.Context()), pathVar(r, "name"), grace, signal)))
}

func (h *containerHandler) kill(w http.ResponseWriter, r *http.Request) error {
	name := pathVar(r, "name")
	ctx, cancel := changeContext(r)
	defer cancel()
	err := h.containers.Kill(ctx, name, r.URL.Query().Get("signal"))
	if err != nil {
		return fmt.Errorf("cannot kill container: %s: %w", name, err)
	}
	return noContent(w, nil)
}

func (h *containerHandler) pause(w http.ResponseWriter, r *http.Request) error {
	ctx, cancel := changeContext(r)
	defer cancel()
	return noContent(w, h.containers.Pause(ctx, pathVar(r, "name")))
}

func (h *containerHandler) unpause(w http.ResponseWriter, r *http.Request) error {
	ctx, cancel := changeContext(r)
	defer cancel()
	return noContent(w, h.containers.Unpause(ctx, pathVar(r, "name")))
}

func (h *containerHandler) rename(w http.ResponseWriter, r *http.Request) error {
	name, err := containerName(r.URL.Query().Get("name"))
	if err != nil {
		return err
	}
	if name == "" {
		return errInvalid("Neither old nor new names may be empty")
	}
	ctx, cancel := changeContext(r)
	defer cancel()
	return noContent(w, h.containers.Rename(ctx, pathVar(r, "name"), name))
}

func (h *containerHandler) remove(w http.ResponseWriter, r *http.Request) error {
	if queryBool(r, "link") {
		of, alias := path.Split(strings.TrimPrefix(pathVar(r, "name"), "/"))
		if of == "" {
			return errConflict("Conflict, cannot remove the default name of the container")
		}
		return noContent(w, h.containers.Unlink(strings.TrimSuffix(of, "/"), alias))
	}
	ctx, cancel := changeContext(r)
	defer cancel()
	return noContent(w, h.containers.Remove(ctx, pathVar(r, "name"), queryBool(r, "force"), queryBool(r, "v")))
}

func (h *containerHandler) resize(w http.ResponseWriter, r *http.Request) error {
	width, height, err := terminalSize(r)
	if err != nil {
		return err
	}
	if err := h.containers.Resize(r.Context(), pathVar(r, "name"), width, height); err != nil {
		return err
	}
	w.WriteHeader(http.StatusOK)
	return nil
}

// terminalSize parses the h and w parameters, rows and columns.
func terminalSize(r *http.Request) (width, height uint16, err error) {
	read := func(name, what string) (uint16, error) {
		v := r.URL.Query().Get(name)
		n, err := strconv.ParseUint(v, 10, 16)
		if err != nil {
			return 0, errInvalid("invalid resize %s %q: must be a number up to 65535", what, v)
		}
		return uint16(n), nil
	}
	if height, err = read("h", "height"); err != nil {
		return 0, 0, err
	}
	width, err = read("w", "width")
	return width, height, err
}

// wait responds when the container has met a condition. It sends the header at once,
// because `docker run` waits for the header before it starts the container.
func (h *containerHandler) wait(w http.ResponseWriter, r *http.Request) error {
	condition := container.WaitConditionNotRunning
	headFirst := sinceVersion(r, "1.30")
	if v := r.URL.Query().Get("condition"); v != "" && headFirst {
		condition = container.WaitCondition(v)
		switch condition {
		case container.WaitConditionNotRunning, container.WaitConditionNextExit, container.WaitConditionRemoved:
		default:
			return errInvalid("invalid condition: %q", v)
		}
	}
	end, err := h.containers.Wait(r.Context(), pathVar(r, "name"), condition)
	if err != nil {
		return err
	}
	var output *delivery
	if condition != container.WaitConditionNotRunning {
		output = h.deliveries.claim(r)
	}
	w.Header().Set("Content-Type", "application/json")
	if headFirst {
		w.WriteHeader(http.StatusOK)
		if err := http.NewResponseController(w).Flush(); err != nil {
			return fmt.Errorf("send header of wait response: %w", err)
		}
	}
	select {
	case <-r.Context().Done():
		return r.Context().Err()
	case res := <-end:
		if output != nil && res.Err == nil {
			res.Err = output.await(r.Context())
		}
		out := container.WaitResponse{StatusCode: int64(res.ExitCode)}
		if res.Err != nil {
			out.Error = &container.WaitExitError{Message: res.Err.Error()}
		}
		return json.NewEncoder(w).Encode(&out)
	}
}

// prune removes stopped containers, except those of tasks: the node's agent may not
// have read yet how they ended, and removes them itself.
func (h *containerHandler) prune(w http.ResponseWriter, r *http.Request) error {
	args, until, err := pruneFilters(r, "label", "label!", "until")
	if err != nil {
		return err
	}
	report := container.PruneReport{}
	ctx := context.WithoutCancel(r.Context())
	for _, c := range h.containers.List() {
		if c.State.Up() || c.TaskID != "" || !until.IsZero() && c.Created.After(until) || !matchesPrune(args, shownLabels(c)) {
			continue
		}
		if r.Context().Err() != nil {
			break
		}
		size, _, sizeErr := h.containers.Size(ctx, c.ID)
		if err := h.containers.Remove(ctx, c.ID, false, false); err != nil {
			h.log.Warn("cannot prune container", "container", shortID(c.ID), "err", err)
			continue
		}
		if sizeErr == nil && size > 0 {
			report.SpaceReclaimed += uint64(size)
		}
		report.ContainersDeleted = append(report.ContainersDeleted, c.ID)
	}
	m := events.Container(dockerevents.ActionPrune, "", map[string]string{"reclaimed": strconv.FormatUint(report.SpaceReclaimed, 10)})
	h.events.Publish(m)
	return writeJSON(w, http.StatusOK, &report)
}

// pruneFilters parses the filters of a prune. Only objects created before until are
// pruned; the zero time means all.
func pruneFilters(r *http.Request, accepted ...string) (filters.Args, time.Time, error) {
	args, err := parseFilters(r, accepted...)
	if err != nil {
		return args, time.Time{}, err
	}
	values := args.Get("until")
	switch len(values) {
	case 0:
		return args, time.Time{}, nil
	case 1:
		until, err := parseTime(values[0], time.Now())
		if err != nil {
			return args, time.Time{}, errInvalid("invalid filter 'until=%s': %v", values[0], err)
		}
		return args, until, nil
	}
	return args, time.Time{}, errInvalid("more than one until filter specified")
}

// matchesPrune reports whether labels match the label filter and do not match the
// label! filter.
func matchesPrune(args filters.Args, labels map[string]string) bool {
	return args.MatchKVList("label", labels) && !(args.Contains("label!") && args.MatchKVList("label!", labels))
}

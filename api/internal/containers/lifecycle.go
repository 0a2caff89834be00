// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	dockerevents "github.com/docker/docker/api/types/events"

	"satld/api/internal/admit"
	"satld/api/internal/httpx"
	"satld/executor"
	"satld/internal/model/events"
	"satld/internal/util/escape"
	"satld/internal/util/fault"
)

// create creates a container for `docker run`.
func (h *Handler) create(w http.ResponseWriter, r *http.Request) error {
	name, err := admit.ContainerName(r.URL.Query().Get("name"))
	if err != nil {
		return err
	}
	var in container.CreateRequest
	if err := httpx.DecodeJSON(w, r, &in); err != nil {
		return err
	}
	if in.Config == nil {
		return fault.Invalid("config cannot be empty in order to create a container")
	}
	in.HostConfig = cmp.Or(in.HostConfig, &container.HostConfig{})
	if !httpx.SinceVersion(r, "1.25") {
		in.HostConfig.AutoRemove = false // these clients remove the container themselves
	}
	req, warnings, err := h.Admit.Container(r.Context(), in, r.URL.Query().Get("platform"))
	if err != nil {
		return err
	}
	req.Name = name
	id, more, err := h.Containers.Create(r.Context(), req)
	if err != nil {
		return err
	}
	out := container.CreateResponse{ID: id, Warnings: append([]string{}, escape.Lines(append(warnings, more...))...)}
	return httpx.WriteJSON(w, http.StatusCreated, &out)
}

// changeTimeout limits how long a client waits for a change that should be quick. The
// executor completes the change anyway.
const changeTimeout = time.Minute

// changeContext returns a context for a change of a container. It survives the client's
// disconnect, so that no change is left half done.
func changeContext(r *http.Request) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(r.Context()), changeTimeout)
}

func (h *Handler) start(w http.ResponseWriter, r *http.Request) error {
	// API 1.24 removed the host configuration from start. Bodies of up to 7 bytes
	// ("{}", "null") contain none.
	if r.ContentLength > 7 || r.ContentLength == -1 {
		return fault.Invalid("starting container with non-empty request body was deprecated since API v1.22 and removed in v1.24")
	}
	if r.URL.Query().Get("checkpoint") != "" {
		return fault.NotSupported("starting a container from a checkpoint is not supported")
	}
	ctx, cancel := changeContext(r)
	defer cancel()
	return httpx.NoContent(w, clientStartError(h.Containers.Start(ctx, httpx.PathVar(r, "name"))))
}

// stopOptions parses the grace period in seconds and the signal of a stop or
// restart. A nil grace means the container's own, -1 no limit.
func stopOptions(r *http.Request) (grace *int, signal string, err error) {
	if r.URL.Query().Get("t") != "" {
		n, err := httpx.QueryInt(r, "t", 0)
		if err != nil {
			return nil, "", err
		}
		grace = new(int(n))
	}
	if httpx.SinceVersion(r, "1.42") {
		signal = r.URL.Query().Get("signal")
	}
	return grace, signal, nil
}

func (h *Handler) stop(w http.ResponseWriter, r *http.Request) error {
	grace, signal, err := stopOptions(r)
	if err != nil {
		return err
	}
	return httpx.NoContent(w, h.Containers.Stop(context.WithoutCancel(r.Context()), httpx.PathVar(r, "name"), grace, signal))
}

func (h *Handler) restart(w http.ResponseWriter, r *http.Request) error {
	grace, signal, err := stopOptions(r)
	if err != nil {
		return err
	}
	return httpx.NoContent(w, clientStartError(h.Containers.Restart(context.WithoutCancel(r.Context()), httpx.PathVar(r, "name"), grace, signal)))
}

func (h *Handler) kill(w http.ResponseWriter, r *http.Request) error {
	name := httpx.PathVar(r, "name")
	ctx, cancel := changeContext(r)
	defer cancel()
	err := h.Containers.Kill(ctx, name, r.URL.Query().Get("signal"))
	if err != nil {
		return fmt.Errorf("cannot kill container: %s: %w", name, err)
	}
	return httpx.NoContent(w, nil)
}

func (h *Handler) pause(w http.ResponseWriter, r *http.Request) error {
	ctx, cancel := changeContext(r)
	defer cancel()
	return httpx.NoContent(w, h.Containers.Pause(ctx, httpx.PathVar(r, "name")))
}

func (h *Handler) unpause(w http.ResponseWriter, r *http.Request) error {
	ctx, cancel := changeContext(r)
	defer cancel()
	return httpx.NoContent(w, h.Containers.Unpause(ctx, httpx.PathVar(r, "name")))
}

func (h *Handler) rename(w http.ResponseWriter, r *http.Request) error {
	name, err := admit.ContainerName(r.URL.Query().Get("name"))
	if err != nil {
		return err
	}
	if name == "" {
		return fault.Invalid("Neither old nor new names may be empty")
	}
	ctx, cancel := changeContext(r)
	defer cancel()
	return httpx.NoContent(w, h.Containers.Rename(ctx, httpx.PathVar(r, "name"), name))
}

func (h *Handler) remove(w http.ResponseWriter, r *http.Request) error {
	if httpx.QueryBool(r, "link") {
		of, alias := path.Split(strings.TrimPrefix(httpx.PathVar(r, "name"), "/"))
		if of == "" {
			return fault.Conflict("Conflict, cannot remove the default name of the container")
		}
		return httpx.NoContent(w, h.Containers.Unlink(strings.TrimSuffix(of, "/"), alias))
	}
	ctx, cancel := changeContext(r)
	defer cancel()
	return httpx.NoContent(w, h.Containers.Remove(ctx, httpx.PathVar(r, "name"), httpx.QueryBool(r, "force"), httpx.QueryBool(r, "v")))
}

func (h *Handler) resize(_ http.ResponseWriter, r *http.Request) error {
	width, height, err := terminalSize(r)
	if err != nil {
		return err
	}
	return h.Containers.Resize(r.Context(), httpx.PathVar(r, "name"), width, height)
}

// terminalSize parses the h and w parameters, rows and columns.
func terminalSize(r *http.Request) (width, height uint16, err error) {
	read := func(name, what string) (uint16, error) {
		v := r.URL.Query().Get(name)
		n, err := strconv.ParseUint(v, 10, 16)
		if err != nil {
			return 0, fault.Invalid("invalid resize %s %q: must be a number up to 65535", what, v)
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
func (h *Handler) wait(w http.ResponseWriter, r *http.Request) error {
	condition := container.WaitConditionNotRunning
	headFirst := httpx.SinceVersion(r, "1.30")
	if v := r.URL.Query().Get("condition"); v != "" && headFirst {
		condition = container.WaitCondition(v)
		switch condition {
		case container.WaitConditionNotRunning, container.WaitConditionNextExit, container.WaitConditionRemoved:
		default:
			return fault.Invalid("invalid condition: %q", v)
		}
	}
	end, err := h.Containers.Wait(r.Context(), httpx.PathVar(r, "name"), condition)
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

func (h *Handler) prune(w http.ResponseWriter, r *http.Request) error {
	args, until, err := httpx.PruneFilters(r, "label", "label!", "until")
	if err != nil {
		return err
	}
	report := executor.Prune(r.Context(), h.Containers, h.Log, func(c executor.Snapshot) bool {
		return (until.IsZero() || !c.Created.After(until)) && httpx.MatchesPrune(args, shownLabels(c))
	})
	m := events.Container(dockerevents.ActionPrune, "", map[string]string{"reclaimed": strconv.FormatUint(report.SpaceReclaimed, 10)})
	h.Events.Publish(m)
	return httpx.WriteJSON(w, http.StatusOK, &report)
}

// update serves `docker update`: it changes the limits and the restart policy of a container.
func (h *Handler) update(w http.ResponseWriter, r *http.Request, in container.UpdateConfig) error {
	if err := container.ValidateRestartPolicy(in.RestartPolicy); err != nil {
		return err
	}
	name := httpx.PathVar(r, "name")
	if _, err := h.Containers.Get(name); err != nil {
		return err
	}
	ctx, cancel := changeContext(r)
	defer cancel()
	var out container.UpdateResponse
	if !reflect.ValueOf(in.Resources).IsZero() {
		var err error
		if out.Warnings, err = admit.Update(&in.Resources); err != nil {
			return err
		}
		if err := h.Containers.UpdateResources(ctx, name, in.Resources); err != nil {
			return err
		}
	}
	if in.RestartPolicy.Name != "" {
		if err := h.Containers.SetRestartPolicy(ctx, name, in.RestartPolicy); err != nil {
			return err
		}
	}
	return httpx.WriteJSON(w, http.StatusOK, &out)
}

// errRestarting refuses a request that needs a running container.
func errRestarting(c executor.Snapshot) error {
	return fault.Conflict("Container %s is restarting, wait until the container is running", c.ID)
}

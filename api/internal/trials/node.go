// SPDX-License-Identifier: BSD-2-Clause

package trials

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/containerd/errdefs"

	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/cluster/nodeapi"
	"satld/healthcheck"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
)

const (
	// nodePath is where a node answers an order with an answer for each task, by its ID.
	nodePath = "/satl/v1/trials"
	// A probe can take any time, and only the node knows the timeout of an image's. So the manager waits for as long
	// as the node answers an empty order, sent after each pingPause, within pingTimeout.
	pingPause   = 2 * time.Second
	pingTimeout = 8 * time.Second
	// returnTime is how long a node gets to serve again after it has ended a request, and then to show that.
	returnTime = time.Second
)

// order asks a node to probe some of its tasks.
type order struct {
	Tasks []string
	Spec  healthcheck.Spec
}

// answer is a node's result for one task.
type answer struct {
	Probes []satl.ProbeTrial
	Error  string `json:",omitempty"`
}

// tryOn has a node probe its tasks, and gives each its results or an error.
func (h *Handler) tryOn(ctx context.Context, nodeID string, spec healthcheck.Spec, tasks []*satl.TaskTrial) {
	o := order{Spec: spec}
	for _, t := range tasks {
		o.Tasks = append(o.Tasks, t.ID)
	}
	answers, err := h.ask(ctx, nodeID, o)
	for _, t := range tasks {
		switch a := answers[t.ID]; {
		case err != nil:
			t.Error = fault.Text(err)
		case len(a.Probes) == 0:
			t.Error = cmp.Or(a.Error, "its node has sent no result")
		default:
			t.Probes = a.Probes
		}
	}
}

func (h *Handler) ask(ctx context.Context, nodeID string, o order) (answers map[string]answer, err error) {
	n, err := nodeapi.Find(h.Cluster, nodeID)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() { cancel(awaitSilence(ctx, n)) }()
	begun := time.Now()
	err = n.Ask(ctx, http.MethodPost, nodePath, nil, o, &answers)
	interrupted := errdefs.IsUnavailable(err) && time.Since(begun) < pingTimeout // later, it may be the end of a silence
	if interrupted && isBack(ctx, n) {
		err = n.Ask(ctx, http.MethodPost, nodePath, nil, o, &answers)
	}
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	return answers, nil
}

// isBack reports whether a node has only interrupted its requests, as for a change of its role.
func isBack(ctx context.Context, n nodeapi.Node) bool {
	if !loop.Sleep(ctx, returnTime) {
		return false
	}
	served, _ := ping(ctx, n, returnTime)
	return served
}

// ping sends an empty order. A node that refuses it has neither served nor stayed silent.
func ping(ctx context.Context, n nodeapi.Node, timeout time.Duration) (served, silent bool) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := n.Ask(ctx, http.MethodPost, nodePath, nil, order{}, nil)
	return err == nil, err != nil && ctx.Err() != nil
}

// awaitSilence returns an error once a node does not answer, and nil if ctx ends first.
func awaitSilence(ctx context.Context, n nodeapi.Node) error {
	for loop.Sleep(ctx, pingPause) {
		if _, silent := ping(ctx, n, pingTimeout); silent {
			return fmt.Errorf("node %s does not answer", n.Host())
		}
	}
	return nil
}

// NodeRoutes registers the route that this node serves to managers.
func (h *Handler) NodeRoutes(r httpx.Router) {
	r.WhileLoading().Post(nodePath, httpx.WithBody(h.serveOrder))
}

func (h *Handler) serveOrder(w http.ResponseWriter, r *http.Request, o order) error {
	answers := make(map[string]answer)
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, id := range o.Tasks {
		wg.Go(func() {
			a := answerOf(h.Try(r.Context(), id, o.Spec))
			mu.Lock()
			defer mu.Unlock()
			answers[id] = a
		})
	}
	wg.Wait()
	if err := r.Context().Err(); err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusOK, answers)
}

func answerOf(trials []healthcheck.Trial, err error) (a answer) {
	if err != nil {
		return answer{Error: fault.Text(err)}
	}
	for _, t := range trials {
		s, r := t.Settings, t.Result
		a.Probes = append(a.Probes, satl.ProbeTrial{
			Kind: s.Kind.String(), Text: t.Text, Readiness: s.Readiness, Timeout: s.Timeout,
			Passed: r.Passed(), Duration: r.End.Sub(r.Start), ExitCode: r.ExitCode, Outcome: r.Outcome, Phase: string(r.Phase), Output: r.Output,
		})
	}
	return a
}

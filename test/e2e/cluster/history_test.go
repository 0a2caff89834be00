// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/test/e2e/internal/harness"
	"satld/test/history"
)

var (
	historyKills = flag.Int("history-kills", 3, "leaders that TestHistory kills or, every second time, freezes")
	historyOps   = flag.Int("history-operations", 2000, "minimum number of operations of TestHistory")
)

// historyKeys is the number of service names that the clients compete for.
const historyKeys = 24

// Clients write through all managers while one leader after the other is killed
// or frozen. No acknowledged write is lost, none is applied twice, and no
// refused write is applied (case store-2).
func TestHistory(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 3)
	s.Join(1, "manager")
	s.Join(2, "manager")
	w := &writers{t: t, site: s, start: time.Now()}
	w.frozen.Store(-1)
	for _, d := range s.Nodes {
		w.http = append(w.http, harness.UnixClient(d.Sock, time.Minute))
	}
	const clients = 8
	var wg sync.WaitGroup
	for i := range clients {
		wg.Go(func() { w.client(i) })
	}
	stopClients := sync.OnceFunc(func() { w.stop.Store(true); wg.Wait() })
	defer stopClients()

	var elections []time.Duration
	for kill := range *historyKills {
		w.progress(*historyOps / (2 * *historyKills))
		leader := s.Leader(-1)
		killed := time.Now()
		interrupt, resume := s.Nodes[leader].Kill, s.Nodes[leader].Start
		if kill%2 == 1 {
			interrupt, resume = func() { w.freeze(leader) }, w.thaw
		}
		interrupt()
		next := s.Leader(leader)
		elections = append(elections, time.Since(killed).Round(10*time.Millisecond))
		w.progress(*historyOps / (4 * *historyKills))
		resume()
		t.Logf("kill %d: leader was node %d, node %d leads after %v", kill, leader, next, elections[kill])
	}
	for w.count.Load() < int64(*historyOps) {
		w.progress(100)
	}
	stopClients()
	last := w.settle()
	ops := w.ops
	counts := map[string]int{}
	for _, o := range ops {
		counts[o.Kind.String()+" "+o.Outcome.String()]++
	}
	t.Logf("%d operations in %v, %d of them writes: %v; elections %v", len(ops), time.Since(w.start).Round(time.Second),
		len(ops)-counts["read done"], counts, elections)
	for _, e := range elections {
		if e > *electionBound {
			t.Errorf("election took %v, want at most %v", e, *electionBound)
		}
	}
	for name, err := range map[string]error{
		"linearizable": history.Linearizable(ops, last), "sessions": history.Sessions(ops), "accounts": history.Accounts(ops, last),
	} {
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	if counts["create done"] < 50 || counts["swap done"] < *historyOps/8 || counts["delete done"] < 20 {
		t.Errorf("too few writes, this test shows nothing: %v", counts)
	}
}

// writers are the clients of all managers, with the operations they did.
type writers struct {
	t     *testing.T
	site  *harness.Site
	http  []*http.Client
	start time.Time
	stop  atomic.Bool
	count atomic.Int64 // answered operations
	words atomic.Int64
	// frozen is the manager that clients avoid, or -1.
	frozen atomic.Int64

	mu  sync.Mutex
	ops []history.Op
}

// freeze stops a manager's process, so that its requests hang. thaw continues
// it.
func (w *writers) freeze(manager int) {
	w.t.Helper()
	w.frozen.Store(int64(manager))
	if err := w.site.Nodes[manager].Cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(w.thaw)
}

func (w *writers) thaw() {
	w.t.Helper()
	if i := w.frozen.Swap(-1); i >= 0 {
		if err := w.site.Nodes[i].Cmd.Process.Signal(syscall.SIGCONT); err != nil {
			w.t.Error(err)
		}
	}
}

// choose returns a random manager that is not frozen.
func (w *writers) choose(random *rand.Rand) int {
	i := random.IntN(len(w.site.Nodes))
	if int64(i) == w.frozen.Load() {
		return (i + 1) % len(w.site.Nodes)
	}
	return i
}

// progress waits until n more operations are done.
func (w *writers) progress(n int) {
	w.t.Helper()
	until := w.count.Load() + int64(n)
	harness.Eventually(w.t, 3*time.Minute, fmt.Sprintf("%d more operations are done", n), func() bool { return w.count.Load() >= until })
}

// call sends a request to a manager. text is the body of an error response.
func (w *writers) call(ctx context.Context, manager int, method, path string, in, out any) (status int, text string, err error) {
	var body io.Reader
	if in != nil {
		data, err := json.Marshal(in)
		if err != nil {
			return 0, "", err
		}
		body = bytes.NewReader(data)
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://satl/v1.47"+path, body)
	if err != nil {
		return 0, "", err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := w.http[manager].Do(req)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, "", err
	}
	if resp.StatusCode >= 400 {
		return resp.StatusCode, strings.TrimSpace(string(data)), nil
	}
	if out != nil {
		err = json.Unmarshal(data, out)
	}
	return resp.StatusCode, "", err
}

// client reads a service through a random manager, writes based on what it read
// through the same or another one, and repeats.
func (w *writers) client(id int) {
	random := rand.New(rand.NewPCG(uint64(id), 0))
	for !w.stop.Load() {
		key := fmt.Sprintf("key%d", random.IntN(historyKeys))
		at := w.choose(random)
		read := w.do(history.Op{Client: id, Manager: at, Kind: history.Read, Key: key})
		if read.Outcome != history.Done {
			time.Sleep(10 * time.Millisecond) // that manager is down
			continue
		}
		if random.IntN(4) == 0 {
			at = w.choose(random)
		}
		op := history.Op{Client: id, Manager: at, Key: key}
		word := fmt.Sprintf("w%d", w.words.Add(1))
		switch {
		case read.Seen == nil:
			op.Kind, op.Born = history.Create, word
		case random.IntN(8) == 0:
			op.Kind, op.Born = history.Delete, read.Seen.Born
		default:
			op.Kind, op.Born = history.Swap, read.Seen.Born
			op.From, op.To, op.Version = read.Seen.Value, word, read.Seen.Version
		}
		op.Seen = read.Seen
		w.do(op)
	}
}

// do performs an operation and records its outcome. A request that could not
// connect is not recorded.
func (w *writers) do(op history.Op) history.Op {
	on := op.Seen // the state that a write is based on
	op.Seen = nil
	ctx, cancel := context.WithTimeout(context.Background(), 45*time.Second)
	defer cancel()
	var seen swarm.Service
	op.Call = time.Since(w.start)
	var status int
	var err error
	switch op.Kind {
	case history.Read:
		status, op.Text, err = w.call(ctx, op.Manager, http.MethodGet, "/services/"+op.Key, nil, &seen)
	case history.Create:
		status, op.Text, err = w.call(ctx, op.Manager, http.MethodPost, "/services/create", spec(op.Key, op.Born, op.Born), nil)
	case history.Swap:
		status, op.Text, err = w.call(ctx, op.Manager, http.MethodPost, fmt.Sprintf("/services/%s/update?version=%d", on.ID, op.Version), spec(op.Key, op.Born, op.To), nil)
	case history.Delete:
		status, op.Text, err = w.call(ctx, op.Manager, http.MethodDelete, "/services/"+on.ID, nil, nil)
	}
	op.Return = time.Since(w.start)
	if dial := new(net.OpError); errors.As(err, &dial) && dial.Op == "dial" {
		op.Outcome = history.Refused
		return op
	}
	op.Outcome = w.outcome(op, status, err)
	if err != nil {
		op.Text = err.Error()
	}
	op.Gone = status == http.StatusNotFound
	if op.Kind == history.Read {
		switch {
		case op.Gone:
			op.Outcome = history.Done
		case op.Outcome == history.Done:
			op.Seen = &history.Seen{ID: seen.ID, Born: seen.Spec.Labels["born"], Value: seen.Spec.Labels["value"],
				Version: seen.Version.Index, Created: seen.CreatedAt}
		default:
			return op // a failed read tells nothing
		}
	}
	w.mu.Lock()
	w.ops = append(w.ops, op)
	w.mu.Unlock()
	w.count.Add(1)
	return op
}

// spec returns a service without tasks whose labels hold its state.
func spec(name, born, value string) swarm.ServiceSpec {
	none := uint64(0)
	return swarm.ServiceSpec{
		Annotations:  swarm.Annotations{Name: name, Labels: map[string]string{"born": born, "value": value}},
		TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: "app:1"}},
		Mode:         swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: &none}},
	}
}

// nothingWritten lists messages of a 503 which promise that the write is not
// applied. unknownWords is the message that promises nothing.
var nothingWritten = []string{
	"this node does not lead the cluster", "an earlier write is still undecided", "the store changed meanwhile",
	"the cluster has no leader at the moment", "the cluster store is not loaded yet", "the cluster cannot be changed now", "nothing was written",
	"the state directory cannot be written",
}

const unknownWords = "the outcome of the write is unknown"

// outcome derives an operation's outcome from the response. An ambiguous
// response fails the test.
func (w *writers) outcome(op history.Op, status int, err error) history.Outcome {
	switch {
	case err != nil:
		return history.Unknown // the manager died during the request
	case status < 300:
		return history.Done
	case status == http.StatusServiceUnavailable && strings.Contains(op.Text, unknownWords):
		return history.Unknown
	case status == http.StatusServiceUnavailable && slices.ContainsFunc(nothingWritten, func(s string) bool { return strings.Contains(op.Text, s) }):
		return history.Refused
	case status == http.StatusNotFound, status == http.StatusConflict,
		status == http.StatusInternalServerError && strings.Contains(op.Text, "update out of sequence"): // Docker's status
		return history.Refused
	}
	w.t.Errorf("response does not tell whether the write was applied: %d: %s", status, op)
	return history.Unknown
}

// settle waits until all managers show the same services and returns these as
// final reads.
func (w *writers) settle() (last []history.Op) {
	w.t.Helper()
	// A new write also decides what an earlier leader left undecided.
	harness.Eventually(w.t, time.Minute, "one more write succeeds", func() bool {
		status, _, err := w.call(context.Background(), 0, http.MethodPost, "/services/create", spec("barrier", "barrier", "barrier"), nil)
		return err == nil && (status < 300 || status == http.StatusConflict)
	})
	start := time.Since(w.start)
	var shown []byte
	harness.Eventually(w.t, time.Minute, "all managers show the same", func() bool {
		var all [][]byte
		for i := range w.site.Nodes {
			var list []swarm.Service
			status, _, err := w.call(context.Background(), i, http.MethodGet, "/services", nil, &list)
			if err != nil || status >= 300 || !slices.ContainsFunc(list, func(s swarm.Service) bool { return s.Spec.Name == "barrier" }) {
				return false
			}
			data, err := json.Marshal(list)
			if err != nil {
				return false
			}
			all = append(all, data)
		}
		shown = all[0]
		return bytes.Equal(all[0], all[1]) && bytes.Equal(all[1], all[2])
	})
	var list []swarm.Service
	if err := json.Unmarshal(shown, &list); err != nil {
		w.t.Fatal(err)
	}
	names := map[string]history.Op{}
	for i := range historyKeys {
		names[fmt.Sprintf("key%d", i)] = history.Op{}
	}
	ids := map[string]bool{}
	for _, x := range list {
		if _, ours := names[x.Spec.Name]; !ours {
			continue
		}
		if names[x.Spec.Name].Seen != nil || ids[x.ID] {
			w.t.Errorf("service %s exists twice: %s", x.Spec.Name, shown)
		}
		ids[x.ID] = true
		names[x.Spec.Name] = history.Op{Seen: &history.Seen{ID: x.ID, Born: x.Spec.Labels["born"], Value: x.Spec.Labels["value"],
			Version: x.Version.Index, Created: x.CreatedAt}}
	}
	for key, o := range names {
		o.Kind, o.Key, o.Client, o.Call, o.Return = history.Read, key, -1, start, time.Since(w.start)
		last = append(last, o)
	}
	return last
}

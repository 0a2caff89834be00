// SPDX-License-Identifier: BSD-2-Clause

package notify

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/internal/diagnosis"
	"satld/api/satl"
	"satld/internal/util/loop"
	"satld/test/testutil"
)

const secret = "s3cret"

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func answer(status int) *http.Response {
	w := httptest.NewRecorder()
	w.WriteHeader(status)
	return w.Result()
}

// rig is the manager m1, and the receivers that it calls.
type rig struct {
	Cluster   // what is not used
	t         *testing.T
	n         *Notifier
	stop      func()
	store     *store.MemoryStore
	dir, boot string
	log       bytes.Buffer
	examiner  *diagnosis.Examiner // if set, it has the status

	leader                 atomic.Value
	down                   atomic.Bool
	status, beats, refused atomic.Int64 // a status of 0 never answers

	mu       sync.Mutex
	messages []satl.Notification
}

func (r *rig) Manager() bool                { return true }
func (r *rig) Locked() bool                 { return false }
func (r *rig) Loaded(context.Context) error { return nil }
func (r *rig) Store() *store.MemoryStore    { return r.store }
func (r *rig) NodeID() string               { return "m1" }
func (r *rig) LeaderID() string             { return r.leader.Load().(string) }
func (r *rig) Managers() []api.Peer         { return nil }
func (r *rig) Ended() <-chan struct{}       { return nil }

func (*rig) Active() bool                  { return true }
func (*rig) Heard() (time.Time, bool)      { return time.Time{}, false }
func (*rig) CaughtUp(context.Context) bool { return true }
func (*rig) Problems() []string            { return nil }

func (r *rig) Ready(context.Context) error {
	if r.LeaderID() == "" {
		return errors.New("too few managers")
	}
	return nil
}

func (r *rig) NodeClient(string) (*http.Client, error) {
	return &http.Client{Transport: roundTripper(func(*http.Request) (*http.Response, error) { return answer(http.StatusNotFound), nil })}, nil
}

func (r *rig) receive(req *http.Request) (*http.Response, error) {
	var m satl.Notification
	switch status := int(r.status.Load()); {
	case status == 0:
		<-req.Context().Done()
		return nil, req.Context().Err()
	case status != http.StatusOK:
		r.refused.Add(1)
		return answer(status), nil
	case req.Method == http.MethodGet:
		r.beats.Add(1)
	case json.NewDecoder(req.Body).Decode(&m) == nil:
		r.mu.Lock()
		defer r.mu.Unlock()
		r.messages = append(r.messages, m)
	}
	return answer(http.StatusOK), nil
}

// start starts a daemon, in place of any that runs.
func (r *rig) start() {
	r.stop()
	r.n = &Notifier{
		Cluster: r, NodeName: "m1", StateDir: r.dir, Boot: "boot" + r.boot, Transport: roundTripper(r.receive), Log: slog.New(slog.NewTextHandler(&r.log, nil)),
		Failures: func(context.Context, []*api.Task) (map[string]*satl.Problem, error) { return nil, nil },
		Status: func(context.Context, ...string) (satl.Status, error) {
			s := statusAt(0, nil)
			if r.down.Load() {
				s = statusAt(0, []spell{broken(0, 1, "db", satl.Down)})
			}
			s.At = time.Now()
			return s, nil
		},
	}
	if r.examiner != nil {
		r.n.Status, r.n.Failures = r.examiner.Status, r.examiner.Failures
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := loop.Go(func() {
		if err := r.n.Run(ctx); err != nil {
			r.t.Error(err)
		}
	})
	r.stop = func() { cancel(); <-done }
}

func (r *rig) apply(c Change) {
	r.t.Helper()
	if err := r.n.Apply(r.t.Context(), c); err != nil {
		r.t.Fatal(err)
	}
}

// expect waits, and compares the messages since the last call and the problems of the status.
func (r *rig) expect(wait time.Duration, problem string, events ...satl.NotificationEvent) {
	r.t.Helper()
	time.Sleep(wait)
	synctest.Wait()
	var got []satl.NotificationEvent
	r.mu.Lock()
	for _, m := range r.messages {
		got = append(got, m.Event)
	}
	r.messages = nil
	r.mu.Unlock()
	problems := strings.Join(r.n.Problems(r.t.Context()), "\n")
	if !slices.Equal(got, events) || !strings.Contains(problems, problem) || problem == "" && problems != "" || strings.Contains(problems, secret) {
		r.t.Fatalf("got %v and %q, want %v and %q", got, problems, events, problem)
	}
}

var receiver = satl.Receiver{URL: "https://user:" + secret + "@receiver.test/" + secret + "?token=" + secret}

func withRig(t *testing.T, test func(r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, store: store.NewMemoryStore(nil), dir: t.TempDir(), stop: func() {}}
		defer r.store.Close()
		r.leader.Store("m1")
		r.status.Store(http.StatusOK)
		r.start()
		defer func() {
			if r.stop(); strings.Contains(r.log.String(), secret) || strings.Contains(r.log.String(), "receiver.test") {
				t.Errorf("the log has the URL: %s", &r.log)
			}
		}()
		r.apply(Change{Webhook: &satl.Webhook{Receiver: receiver}})
		synctest.Wait() // for the first pass, which would race with the test
		test(r)
	})
}

func TestRecoveryAfterRestart(t *testing.T) {
	for name, fail := range map[string]func(*rig, bool){
		"service": func(r *rig, fails bool) { r.down.Store(fails) },
		"leader":  func(r *rig, fails bool) { r.leader.Store(map[bool]string{false: "m1"}[fails]) },
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, func(r *rig) {
				fail(r, true)
				r.expect(55*time.Second, "")
				r.expect(10*time.Minute, "", satl.EventAlarm)
				r.start()
				r.expect(10*time.Minute, "")
				r.stop()
				fail(r, false)
				r.start()
				r.expect(10*time.Minute, "", satl.EventRecovery)
			})
		})
	}
}

func TestOnlyChangesAreWritten(t *testing.T) {
	withRig(t, func(r *rig) {
		r.down.Store(true)
		r.expect(2*time.Minute, "", satl.EventAlarm)
		writes, cancel := r.store.WatchQueue().Watch()
		defer cancel()
		r.expect(10*time.Minute, "")
		select {
		case w := <-writes:
			t.Errorf("written: %v", w)
		default:
		}
	})
}

func TestFailingReceiver(t *testing.T) {
	for status, problem := range map[int64]string{0: "does not answer within 10s", 503: "HTTP 503"} {
		withRig(t, func(r *rig) {
			r.status.Store(status)
			r.down.Store(true)
			r.expect(2*time.Minute, problem)
			r.down.Store(false)
			r.start()
			if r.expect(time.Hour, problem); r.refused.Load() > 25 {
				t.Errorf("%d attempts in an hour", r.refused.Load())
			}
			r.status.Store(http.StatusOK)
			r.expect(lastRetry+time.Minute, "", satl.EventAlarm, satl.EventRecovery)
		})
	}
}

func TestRetriesEnd(t *testing.T) {
	for status, pause := range map[int64]time.Duration{400: 0, 503: giveUpAfter} {
		withRig(t, func(r *rig) {
			r.status.Store(status)
			r.down.Store(true)
			r.expect(defaultTime+period, fmt.Sprint("HTTP ", status))
			r.stop()
			time.Sleep(pause)
			r.start()
			r.expect(time.Minute, fmt.Sprint("HTTP ", status))
			r.status.Store(http.StatusOK)
			r.expect(10*time.Minute, "the webhook has been failing")
			r.down.Store(false)
			r.expect(10*time.Minute, "", satl.EventRecovery)
		})
	}
}

func TestHeartbeat(t *testing.T) {
	withRig(t, func(r *rig) {
		r.apply(Change{Heartbeat: &satl.Heartbeat{Receiver: receiver}, RemoveWebhook: true})
		if r.expect(10*time.Minute-time.Second, ""); r.beats.Swap(0) != 12 {
			t.Error("want a call every 50 s")
		}
		r.status.Store(http.StatusNotFound)
		r.expect(time.Minute, "the heartbeat has been failing")
		r.status.Store(http.StatusOK)
		r.leader.Store("")
		if r.expect(10*time.Minute, ""); r.beats.Load() != 0 {
			t.Error("a cluster without a leader calls")
		}
	})
}

func TestShowHidesURLs(t *testing.T) {
	withRig(t, func(r *rig) {
		r.apply(Change{Heartbeat: &satl.Heartbeat{Receiver: receiver}})
		shown, err := r.n.Show(r.t.Context())
		if want := "https://receiver.test/[secret]"; err != nil || shown.Webhook.URL != want || shown.Heartbeat.URL != want {
			t.Errorf("%+v, %+v, %v", shown.Webhook, shown.Heartbeat, err)
		}
	})
}

func TestBadSettings(t *testing.T) {
	at := func(url, ca string) satl.Receiver { return satl.Receiver{URL: url, CA: ca} }
	for want, w := range map[string]satl.Webhook{
		"must begin with":  {Receiver: at("receiver.test/"+secret, "")},
		"malformed":        {Receiver: at("https://receiver.test/%"+secret, "")},
		"port must be":     {Receiver: at("https://receiver.test:70000/"+secret, "")},
		"has a #":          {Receiver: at("https://receiver.test/a#"+secret, "")},
		"the limit is":     {Receiver: at("https://receiver.test/"+strings.Repeat(secret, 400), "")},
		"needs a URL with": {Receiver: at("http://receiver.test/"+secret, "x")},
		"no certificate":   {Receiver: at(receiver.URL, "x")},
		"private key":      {Receiver: at(receiver.URL, "-----BEGIN PRIVATE KEY-----")},
		"no topic":         {Receiver: at("https://ntfy.sh/", "")},
		"unknown type":     {Receiver: receiver, Type: "mail"},
		"between 1s":       {Receiver: receiver, After: -time.Second},
	} {
		if err := (Change{Webhook: &w}).admit(); !errdefs.IsInvalidArgument(err) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestCallsOverTheNetwork(t *testing.T) {
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch _, password, _ := r.BasicAuth(); strings.TrimPrefix(r.URL.Path, "/"+secret) {
		case "/moved":
			http.Redirect(w, r, "/"+secret, http.StatusFound)
		case "/locked":
			if password != secret {
				http.Error(w, r.URL.Path, http.StatusUnauthorized)
			}
		case "/known":
			fmt.Fprint(w, "OK")
		case "/unknown":
			fmt.Fprint(w, "OK (not found)")
		case "/often":
			fmt.Fprintln(w, "OK (rate limited)")
		case "/echo":
			if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
				fmt.Fprintln(conn, r.URL.Path)
				conn.Close()
			}
		}
	})
	plain, private := httptest.NewServer(handler), httptest.NewUnstartedServer(handler)
	defer plain.Close()
	private.Config.ErrorLog = log.New(io.Discard, "", 0)
	private.StartTLS()
	defer private.Close()
	gone := fmt.Sprint("http://127.0.0.1:", testutil.FreePort(t))
	ca, path := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: private.Certificate().Raw})), "/"+secret
	for to, want := range map[satl.Receiver]string{
		{URL: plain.URL + path}:           "<nil>",
		{URL: private.URL + path, CA: ca}: "<nil>",
		{URL: strings.Replace(plain.URL, "//", "//:"+secret+"@", 1) + path + "/locked"}: "<nil>",
		{URL: plain.URL + path + "/locked"}:                                             "HTTP 401",
		{URL: plain.URL + path + "/known"}:                                              "<nil>",
		{URL: plain.URL + path + "/unknown"}:                                            "knows no check",
		{URL: plain.URL + path + "/often"}:                                              "so often",
		{URL: plain.URL + path + "/moved"}:                                              "redirects are not followed",
		{URL: plain.URL + path + "/echo"}:                                               "no valid HTTP answer",
		{URL: private.URL + path}:                                                       "unknown authority",
		{URL: strings.Replace(plain.URL, "http", "https", 1) + path}:                    "speaks HTTP, not HTTPS",
		{URL: gone + path}:                                                              "connection refused",
	} {
		got := fmt.Sprint(new(Notifier).call(t.Context(), to, http.MethodGet, nil, nil))
		if !strings.Contains(got, want) || strings.Contains(got, secret) || strings.Contains(got, "127.0.0.1") {
			t.Errorf("%s: got %s, want %s", to.URL, got, want)
		}
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package proxy

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"satld/internal/model/route"
)

func (r *rig) expectLine(in *bufio.Reader, want string) {
	r.Helper()
	if line, err := in.ReadString('\n'); line != want {
		r.Fatalf("read %q (%v), want %q", line, err, want)
	}
}

func TestGRPC(t *testing.T) {
	r := onSockets(t, Config{})
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
		for m := new(wrapperspb.StringValue); s.RecvMsg(m) == nil && m.GetValue() != "end"; {
			if err := s.SendMsg(m); err != nil {
				return err
			}
		}
		s.SetTrailer(metadata.Pairs("last", "word"))
		return status.Error(codes.NotFound, "no more")
	}))
	l := r.listen()
	go func() { _ = server.Serve(l) }() // it ends with Stop
	defer server.Stop()
	r.pool(route.Endpoint{Addr: addrPortOf(l)})
	client, err := grpc.NewClient("passthrough:"+r.front.String(), grpc.WithAuthority(shop), grpc.WithNoProxy(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	r.must(err)
	defer client.Close()

	for _, messages := range [][]string{{"a", "b"}, nil} { // without any, the response has only trailers
		s, err := client.NewStream(t.Context(), &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/test/Echo")
		r.must(err)
		echo := new(wrapperspb.StringValue)
		for _, text := range messages {
			r.must(s.SendMsg(wrapperspb.String(text)))
			if err := s.RecvMsg(echo); err != nil || echo.GetValue() != text {
				t.Fatalf("got %v (%v), want %s", echo, err, text)
			}
		}
		r.must(s.SendMsg(wrapperspb.String("end")))
		if err := s.RecvMsg(echo); status.Code(err) != codes.NotFound || len(s.Trailer().Get("last")) != 1 {
			t.Errorf("after %v: %v, with the trailers %v", messages, err, s.Trailer())
		}
	}
}

// switches greets in another protocol, and then echoes.
func switches(w http.ResponseWriter, req *http.Request) {
	c, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		panic(err)
	}
	defer c.Close()
	fmt.Fprintf(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\nhello\n", req.Header.Get("Upgrade"))
	if _, err := io.Copy(c, c); err == nil {
		fmt.Fprint(c, "bye\n")
	}
}

func (r *rig) webSocket() wire {
	c := r.connect(r.front, head("GET /", "Connection: Upgrade", "Upgrade: websocket"))
	r.expect(c.answer(), 101, "")
	r.expectLine(c.in, "hello\n")
	return c
}

func TestWebSocket(t *testing.T) {
	r := onSockets(t, Config{})
	only := r.task(switches)
	r.pool(only.Endpoint)
	c := r.webSocket()
	r.pool(only.as(route.Draining))
	fmt.Fprint(c, "ping\n")
	r.expectLine(c.in, "ping\n")
	r.must(c.Conn.(interface{ CloseWrite() error }).CloseWrite())
	r.expectLine(c.in, "bye\n")
}

// repeatsLines answers each line of a request as an event, as soon as it has read that.
func repeatsLines(w http.ResponseWriter, req *http.Request) {
	if err := http.NewResponseController(w).EnableFullDuplex(); err != nil {
		panic(err)
	}
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Trailer", "Sum")
	w.(http.Flusher).Flush()
	for lines := bufio.NewScanner(req.Body); lines.Scan(); {
		fmt.Fprintln(w, lines.Text())
		w.(http.Flusher).Flush()
	}
	w.Header().Set("Sum", "42")
}

func TestStreamsAreNotBuffered(t *testing.T) {
	inBothVersions(t, func(r *rig) {
		r.pool(r.task(repeatsLines).Endpoint)
		body, upload := io.Pipe()
		resp, err := r.client.Do(r.request("POST", "/", body))
		r.must(err)
		defer resp.Body.Close()
		events := bufio.NewReader(resp.Body)
		for _, line := range []string{"data: 1\n", "data: 2\n"} {
			fmt.Fprint(upload, line)
			r.expectLine(events, line)
		}
		upload.Close()
		if r.expectLine(events, ""); resp.Trailer.Get("Sum") != "42" {
			r.Errorf("trailers: %v", resp.Trailer)
		}
	})
}

type endless struct{}

func (endless) Read(p []byte) (int, error) { return len(p), nil }

func liveHeap() int64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestLargeUpload(t *testing.T) {
	const size = 64 << 20
	inBothVersions(t, func(r *rig) {
		before := liveHeap()
		r.pool(r.task(func(w http.ResponseWriter, req *http.Request) {
			first, _ := io.CopyN(io.Discard, req.Body, size/2) // the sum shows a failure
			if grown := liveHeap() - before; grown > size/4 {
				r.Errorf("the heap has grown by %d bytes", grown)
			}
			second, err := io.Copy(io.Discard, req.Body)
			fmt.Fprint(w, first+second, req.ContentLength, err)
		}).Endpoint)
		req := r.request("PUT", "/", io.LimitReader(endless{}, size))
		req.ContentLength = size
		r.expect(r.send(req), 200, fmt.Sprint(size, size, nil))
	})
}

func TestAnswerBeforeTheEndOfTheUpload(t *testing.T) {
	inBothVersions(t, func(r *rig) {
		r.pool(r.task(fails(413)).Endpoint)
		for range 5 {
			req := r.request("PUT", "/", io.LimitReader(endless{}, 1<<30))
			req.ContentLength = 1 << 30
			r.expect(r.send(req), 413, "from the task\n")
		}
	})
}

func TestInterimResponses(t *testing.T) {
	r := onSockets(t, Config{})
	r.pool(r.task(func(w http.ResponseWriter, req *http.Request) {
		if req.Method == http.MethodGet {
			w.Header().Set("Link", "</a.css>")
			w.WriteHeader(http.StatusEarlyHints)
		}
		echoes(w, req)
	}).Endpoint)
	c := r.connect(r.front, head("POST /", "Expect: 100-continue", "Content-Length: 1"))
	r.expect(c.answer(), 100, "")
	fmt.Fprint(c, "x")
	r.expect(c.answer(), 200, "POST x")
	fmt.Fprint(c, head("GET /"))
	if a := c.answer(); a.status != 103 || a.header.Get("Link") != "</a.css>" {
		t.Errorf("got %+v, want early hints", a)
	}
	r.expect(c.answer(), 200, "GET ")
}

func TestNoContentTypeIsGuessed(t *testing.T) {
	inBothVersions(t, func(r *rig) {
		r.pool(r.task(func(w http.ResponseWriter, _ *http.Request) {
			w.Header()["Content-Type"] = nil
			fmt.Fprint(w, strings.Repeat("<html>", 3))
		}).Endpoint)
		if a := r.get("/"); a.status != 200 || a.header["Content-Type"] != nil {
			r.Errorf("got %+v", a)
		}
	})
}

// SPDX-License-Identifier: BSD-2-Clause

package probe

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthapi "google.golang.org/grpc/health/grpc_health_v1"
	grpcstatus "google.golang.org/grpc/status"

	"satld/test/testcert"
)

// servedGRPC starts a grpc-go server, with a health service unless that is nil.
func servedGRPC(t testing.TB, service healthapi.HealthServer, options ...grpc.ServerOption) (port uint16) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer(options...)
	if service != nil {
		healthapi.RegisterHealthServer(s, service)
	}
	go s.Serve(l)
	t.Cleanup(s.Stop)
	return portOf(l.Addr())
}

// greets sends text at once, and keeps the connection open.
func greets(text string) func(net.Conn, *bufio.Reader) {
	return func(conn net.Conn, in *bufio.Reader) {
		io.WriteString(conn, text)
		silent(conn, in)
	}
}

func TestGRPC(t *testing.T) {
	statuses := health.NewServer()
	statuses.SetServingStatus("down", healthapi.HealthCheckResponse_NOT_SERVING)
	config := presenting(testcert.New(t, "shop.test", nil, time.Hour))
	plain, secure := servedGRPC(t, statuses), servedGRPC(t, statuses, grpc.Creds(credentials.NewTLS(config)))
	failing := func(err error) uint16 {
		return servedGRPC(t, nil, grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error { return err }))
	}
	const settings, unknownFrame = "\x00\x00\x00\x04\x00\x00\x00\x00\x00", "\x00\x00\x00\xf0\x00\x00\x00\x00\x00"
	for _, c := range []struct {
		probe           GRPC
		outcome, output string
	}{
		{GRPC{Port: plain}, Serving, "the gRPC server is SERVING"},
		{GRPC{Port: secure, TLS: &TLS{ServerName: "shop.test"}}, Serving, ""},
		{GRPC{Port: plain, Service: "down"}, NotServing, `gRPC service "down" is NOT_SERVING`},
		{GRPC{Port: plain, Service: "typo"}, UnknownService, `service "typo"`},
		{GRPC{Port: servedGRPC(t, nil)}, Unimplemented, "does not implement grpc.health.v1.Health"},
		{GRPC{Port: failing(grpcstatus.Error(codes.Unavailable, "busy"))}, GRPCError, "gRPC status Unavailable: busy"},
		{GRPC{Port: servedTLS(t, config, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/grpc")
			io.WriteString(w, "\x00\x00\x10\x00\x00 a message of 1 MiB")
		}), TLS: &TLS{}}, GRPCError, "larger than max"},
		{GRPC{Port: raw(t, greets(settings+strings.Repeat(unknownFrame, maxRead/8)))}, GRPCError, "longer than 1048576 bytes"},
		{GRPC{Port: plain, TLS: &TLS{}}, NotTLS, "does not speak TLS"},
		{GRPC{Port: secure, TLS: &TLS{CA: "/ca"}}, InvalidCA, ""},
		{GRPC{Port: raw(t, greets("HTTP/1.1 400 Bad Request\r\n\r\n"))}, NotGRPC, "answers in HTTP/1"},
		{GRPC{Port: raw(t, greets("SSH-2.0-OpenSSH\r\n"))}, NotGRPC, "does not speak gRPC"},
		{GRPC{Port: raw(t, silent)}, "timed_out", "wait for the gRPC response"},
		{GRPC{Port: raw(t, greets(settings))}, "timed_out", "wait for the gRPC response"},
	} {
		c.probe.Target = Target{Addr: own, Root: sync.OnceValue(t.TempDir)}
		expect(t, &c.probe, c.outcome, c.output)
	}

	// Whether the server's close is a reset depends on how much it has read.
	p := &GRPC{Target: Target{Addr: own}, Port: secure}
	if r := p.Attempt(t.Context(), within(patience, Plain)); r.ExitCode != 1 || !strings.Contains(r.Output, "may expect TLS") {
		t.Errorf("without TLS: %+v", r)
	}
}

// Some servers refuse a request whose scheme is not that of the connection.
func TestGRPCScheme(t *testing.T) {
	config := presenting(testcert.New(t, "shop.test", nil, time.Hour))
	got := make(chan string, 1)
	port := raw(t, func(plain net.Conn, _ *bufio.Reader) {
		defer close(got)
		conn := tls.Server(plain, config)
		frames := http2.NewFramer(conn, conn)
		frames.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
		io.CopyN(io.Discard, conn, int64(len(http2.ClientPreface)))
		for err := frames.WriteSettings(); err == nil; {
			var frame http2.Frame
			frame, err = frames.ReadFrame()
			if h, ok := frame.(*http2.MetaHeadersFrame); ok {
				got <- h.PseudoValue("scheme") + "://" + h.PseudoValue("authority")
				return
			}
		}
	})
	(&GRPC{Target: Target{Addr: own}, Port: port, TLS: &TLS{ServerName: "shop.test"}}).Attempt(t.Context(), within(patience, Plain))
	if url := <-got; url != "https://shop.test" {
		t.Errorf("the request is for %q", url)
	}
}

func TestGRPCLeavesNothing(t *testing.T) {
	const probes = 100
	p := &GRPC{Target: Target{Addr: own}, Port: servedGRPC(t, health.NewServer())}
	for range probes {
		expect(t, p, Serving, "")
	}
	if runtime.GOOS == "linux" && timeWait(t, p.Port) > probes/5 {
		t.Errorf("%d connections of %d are in TIME_WAIT", timeWait(t, p.Port), probes)
	}
	ctx, abandon := context.WithCancel(t.Context())
	p.Port = raw(t, func(conn net.Conn, in *bufio.Reader) { abandon(); silent(conn, in) })
	noneLeft(t, func() { p.Attempt(ctx, within(time.Hour, Plain)) })
}

// BenchmarkGRPC includes the server's work.
func BenchmarkGRPC(b *testing.B) {
	p := &GRPC{Target: Target{Addr: own}, Port: servedGRPC(b, health.NewServer())}
	for b.Loop() {
		if r := p.Attempt(b.Context(), within(patience, Plain)); !r.Passed() {
			b.Fatal(r)
		}
	}
}

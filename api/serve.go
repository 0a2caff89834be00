// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/containerd/errdefs"
)

const (
	// headerTimeout limits how long a client may take to send its headers.
	headerTimeout = 10 * time.Second
	// idleTimeout closes idle connections.
	idleTimeout = 5 * time.Minute
	// maxHeaders limits the size of request headers, of which X-Registry-Auth is the
	// largest.
	maxHeaders = 256 << 10
	// shutdownGrace is how long pending requests may take after shutdown.
	shutdownGrace = time.Second
)

// ServeSocket answers on a socket until ctx is done, and gives pending requests one more second.
// Their contexts end with ctx, so that streams close. Afterwards the socket refuses connections,
// and its file stays until it is closed.
func (s *Server) ServeSocket(ctx context.Context, socket *Socket) error {
	s.cfg.Logger.Info("API listening", "socket", socket.path)
	server := &http.Server{
		Handler: s, ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeaders,
		BaseContext: func(net.Listener) context.Context { return ctx },
		ErrorLog:    slog.NewLogLogger(s.cfg.Logger.Handler(), slog.LevelDebug),
	}
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(socket.listener) }()
	select {
	case err := <-failed:
		return fmt.Errorf("serve the API on %s: %w", socket.listener.Addr(), err)
	case <-ctx.Done():
	}
	bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownGrace)
	defer cancel()
	if err := server.Shutdown(bounded); err != nil {
		_ = server.Close()
	}
	<-failed //nolint:errcheck // always http.ErrServerClosed
	return nil
}

// Listen opens the socket for ServeSocket; clients that connect before that wait. It creates the
// socket under a temporary name and renames it once its mode and group are set, so that it is
// never accessible with others. Without group, the socket gets that of its directory.
//
// Listen replaces the socket of a dead daemon. If another daemon answers on it, Listen fails with ErrConflict.
func Listen(ctx context.Context, socket string, mode fs.FileMode, group string) (*Socket, error) {
	if err := os.MkdirAll(filepath.Dir(socket), 0o755); err != nil {
		return nil, fmt.Errorf("create directory of socket %s: %w", socket, err)
	}
	if err := checkStale(ctx, socket); err != nil {
		return nil, err
	}
	temporary := socket + "~"
	if err := os.Remove(temporary); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("remove stale socket: %w", err)
	}
	var lc net.ListenConfig
	l, err := lc.Listen(ctx, "unix", temporary)
	if err != nil {
		return nil, fmt.Errorf("listen on socket %s: %w", socket, err)
	}
	ul := l.(*net.UnixListener)
	ul.SetUnlinkOnClose(false)
	s := &Socket{listener: l, path: temporary}
	if err := s.setUp(socket, mode, group); err != nil {
		_ = l.Close()
		_ = os.Remove(temporary)
		return nil, fmt.Errorf("set up socket %s: %w", socket, err)
	}
	return s, nil
}

// Socket is the unix socket of the API.
type Socket struct {
	listener net.Listener
	path     string
	own      fs.FileInfo // as it was created
}

// setUp gives a new socket its mode and group, and then its path.
func (s *Socket) setUp(path string, mode fs.FileMode, group string) (err error) {
	if s.own, err = os.Lstat(s.path); err != nil {
		return err
	}
	if err := errors.Join(s.SetGroup(group), os.Chmod(s.path, mode)); err != nil {
		return err
	}
	if err := os.Rename(s.path, path); err != nil {
		return err
	}
	s.path = path
	return nil
}

// SetGroup gives the socket a group, or for "" the one that it was created with. Open connections stay.
func (s *Socket) SetGroup(group string) (err error) {
	gid := int(s.own.Sys().(*syscall.Stat_t).Gid)
	if group != "" {
		if gid, err = GroupID(group); err != nil {
			return err
		}
	}
	return os.Lchown(s.path, -1, gid)
}

// Close closes the socket and removes its file, unless another daemon has replaced it.
func (s *Socket) Close() (err error) {
	// A new socket can reuse the inode of a removed one, but has a later time.
	if now, statErr := os.Lstat(s.path); statErr == nil && os.SameFile(now, s.own) && now.ModTime().Equal(s.own.ModTime()) {
		err = os.Remove(s.path)
	}
	if closeErr := s.listener.Close(); !errors.Is(closeErr, net.ErrClosed) {
		err = errors.Join(err, closeErr)
	}
	return err
}

// checkStale returns an error if path exists and is not the socket of a dead daemon.
func checkStale(ctx context.Context, socket string) error {
	info, err := os.Lstat(socket)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("check socket %s: %w", socket, err)
	}
	if info.Mode().Type() != fs.ModeSocket {
		return fmt.Errorf("%s exists and is not a socket: remove it, or choose another --socket: %w", socket, errdefs.ErrConflict)
	}
	d := net.Dialer{Timeout: time.Second}
	conn, err := d.DialContext(ctx, "unix", socket)
	if err == nil {
		_ = conn.Close()
		return fmt.Errorf("another daemon answers on socket %s: stop it, or choose another --socket: %w", socket, errdefs.ErrConflict)
	}
	if !errors.Is(err, syscall.ECONNREFUSED) {
		return fmt.Errorf("connect to existing socket %s: %w", socket, err)
	}
	return nil
}

// GroupID returns the ID of a group that is named or numbered.
func GroupID(group string) (int, error) {
	if id, err := strconv.Atoi(group); err == nil {
		return id, nil
	}
	g, err := user.LookupGroup(group)
	if err != nil {
		return 0, err // it names the group
	}
	return strconv.Atoi(g.Gid)
}

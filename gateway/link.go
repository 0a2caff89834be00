// SPDX-License-Identifier: BSD-2-Clause

package gateway

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"satld/internal/host/fdmsg"
	"satld/internal/host/unixsock"
	"satld/internal/util/loop"
)

const (
	// startLimit is how long a new gateway may take to answer.
	startLimit = 30 * time.Second
	// answerLimit is how long a running one may take. Another then gets its new connections.
	answerLimit = 3 * time.Second

	socketSuffix = ".sock"
	logName      = "log"
	maxLog       = 1 << 20 // bytes, at which the next start empties the log
)

var errGone = errors.New("its process has ended")

// link is the daemon's connection to one gateway.
type link struct {
	hello // what the gateway has once it has answered all orders

	socket     string // its path
	conn       *net.UnixConn
	askedAt    time.Time // when it got the oldest order that it may not have answered
	unanswered atomic.Int32
	answered   loop.Signal
	gone       <-chan struct{}
}

// attach connects to the gateway that has a socket in dir. The caller closes the sockets on which that accepts clients.
func attach(ctx context.Context, dir, name string, limit time.Duration) (_ *link, sockets []int, err error) {
	c, err := unixsock.Dial(ctx, dir, name)
	if err != nil {
		return nil, nil, err
	}
	l := &link{socket: filepath.Join(dir, name), conn: c}
	if err = c.SetReadDeadline(time.Now().Add(limit)); err == nil {
		l.hello, sockets, err = receive[hello](c)
	}
	if err = cmp.Or(err, c.SetReadDeadline(time.Time{})); err != nil {
		closeSockets(sockets)
		c.Close()
		return nil, nil, err
	}
	l.gone = loop.Go(l.countAnswers)
	return l, sockets, nil
}

// attachAll connects to the gateways that earlier daemons have started, and passes each with its sockets to found.
func attachAll(ctx context.Context, dir string, found func(*link, []int)) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), socketSuffix) {
			continue
		}
		l, sockets, failure := attach(ctx, dir, e.Name(), startLimit)
		switch {
		case failure == nil:
			found(l, sockets)
		case errors.Is(failure, syscall.ECONNREFUSED), errors.Is(failure, syscall.ECONNRESET), errors.Is(failure, io.EOF): // it has ended
			err = errors.Join(err, os.Remove(filepath.Join(dir, e.Name())))
		default:
			err = errors.Join(err, fmt.Errorf("connect to gateway %s: %w", e.Name(), failure))
		}
	}
	return err
}

// launch starts a gateway that outlives the daemon, and returns the name of its socket in dir.
func launch(dir string, argv []string) (name string, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	name = rand.Text()[:12] + socketSuffix
	l, err := unixsock.Listen(dir, name)
	if err != nil {
		return "", err
	}
	l.SetUnlinkOnClose(false)
	defer l.Close()
	control, err := l.File()
	if err != nil {
		return name, err
	}
	defer control.Close()
	cmd := exec.Command(argv[0], argv[1:]...) //nolint:noctx // it outlives the daemon
	cmd.Dir, cmd.ExtraFiles, cmd.SysProcAttr = "/", []*os.File{control}, &syscall.SysProcAttr{Setsid: true}
	// It faces the internet, and the daemon's variables may hold the password of a proxy.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return !strings.HasPrefix(v, "GO") })
	if log, err := openLog(dir); err == nil { // a full disk must not keep it from starting
		defer log.Close()
		cmd.Stderr = log
	}
	if err := cmd.Start(); err != nil {
		return name, err
	}
	go func() { _ = cmd.Wait() }() // its link tells of its end
	return name, nil
}

func openLog(dir string) (*os.File, error) {
	path, flags := filepath.Join(dir, logName), os.O_WRONLY|os.O_CREATE|os.O_APPEND
	if info, err := os.Stat(path); err == nil && info.Size() > maxLog {
		flags |= os.O_TRUNC
	}
	return os.OpenFile(path, flags, 0o600)
}

func (l *link) countAnswers() {
	for {
		m, err := fdmsg.Receive(l.conn)
		if err != nil {
			return
		}
		m.Close()
		l.unanswered.Add(-1)
		l.answered.Notify()
	}
}

func (l *link) behind() bool { return l.unanswered.Load() > 0 }

// tell sends an order. If that fails, the link is gone, and the gateway is asked to end.
func (l *link) tell(o order, sockets []int, limit time.Duration) {
	if l.unanswered.Add(1) == 1 {
		l.askedAt = time.Now()
	}
	l.Stage = max(l.Stage, o.Stage)
	if l.conn.SetWriteDeadline(time.Now().Add(limit)) != nil || send(l.conn, o, sockets) != nil {
		l.abandon()
	}
}

// abandon closes a link that may hold half an order. A gateway that is only slow would otherwise go on accepting
// clients with an outdated table, so it finds its last order on another connection.
func (l *link) abandon() {
	defer l.conn.Close()
	ctx, cancel := context.WithTimeout(context.Background(), answerLimit)
	defer cancel()
	c, err := unixsock.Dial(ctx, filepath.Dir(l.socket), filepath.Base(l.socket))
	if err != nil {
		return // it has ended
	}
	defer c.Close()
	_ = send(c, order{Stage: stopping}, nil) // likewise
}

// await waits until the gateway has carried out all orders.
func (l *link) await(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		answered := l.answered.Next()
		if !l.behind() {
			return nil
		}
		select {
		case <-answered:
		case <-l.gone:
			return errGone
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// discard closes the link, and removes the socket of its gateway.
func (l *link) discard() error {
	l.conn.Close()
	return os.Remove(l.socket)
}

// Stop ends the gateways of a state directory whose daemon is stopped.
func Stop(ctx context.Context, stateDir string) error {
	var links []*link
	err := attachAll(ctx, dirIn(stateDir), func(l *link, sockets []int) {
		closeSockets(sockets)
		l.tell(order{Stage: stopping}, nil, answerLimit)
		links = append(links, l)
	})
	for _, l := range links {
		if !loop.Wait(ctx, l.gone, -1) {
			l.conn.Close()
			err = errors.Join(err, fmt.Errorf("stop the gateway: %w", ctx.Err()))
			continue
		}
		err = errors.Join(err, l.discard())
	}
	return err
}

func dirIn(stateDir string) string { return filepath.Join(stateDir, "gateway") }

// SPDX-License-Identifier: BSD-2-Clause

package wireguard

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/conn"
	wgdevice "golang.zx2c4.com/wireguard/device"
	"golang.zx2c4.com/wireguard/ipc"
	"golang.zx2c4.com/wireguard/tun"
)

const (
	startLimit = 20 * time.Second
	// maxLog is the size in bytes at which the processes' log is emptied.
	maxLog = 1 << 20
)

// launcher starts processes.
type launcher struct {
	self []string // the command line of Process, without arguments
	log  string   // file for their errors
}

// start starts a process for an interface in the namespace at path, and waits until it is ready. The
// process survives the daemon.
func (l launcher) start(ctx context.Context, name, path string) error {
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	defer r.Close()
	defer w.Close()
	flags := os.O_WRONLY | os.O_CREATE | os.O_APPEND
	if st, err := os.Stat(l.log); err == nil && st.Size() > maxLog {
		flags |= os.O_TRUNC
	}
	log, err := os.OpenFile(l.log, flags, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(l.self[0], append(l.self[1:], "--interface", name, "--netns", path)...)
	cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = w, log, nil
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Dir = "/"
	if err := cmd.Start(); err != nil {
		return err
	}
	w.Close()
	go func() { _ = cmd.Wait() }() // reaps it if it ends before the daemon
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = r.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	answer, err := io.ReadAll(r)
	switch {
	case string(answer) == ready:
		return nil
	case ctx.Err() != nil:
		return errors.Join(fmt.Errorf("start its process: %w", ctx.Err()), cmd.Process.Kill())
	}
	return fmt.Errorf("its process ended: %s%w", answer, errors.Join(err, errors.New("see "+l.log)))
}

// ready is what a process writes to stdout when it is ready. Then it closes stdout.
const ready = "ok"

// Process implements `satld wireguard`, which is a WireGuard interface for kernels without one. It runs
// until the interface is deleted. The daemon configures it as it would configure the kernel's.
func Process(args []string) error {
	fs := flag.NewFlagSet("wireguard", flag.ContinueOnError)
	name := fs.String("interface", "", "`name` of the interface")
	netns := fs.String("netns", "", "`path` of the namespace for the interface")
	if err := fs.Parse(args); err != nil {
		return err
	}
	if *name == "" || *netns == "" || fs.NArg() > 0 {
		return errors.New("usage: wireguard --interface NAME --netns PATH")
	}
	slog.SetDefault(slog.New(slog.NewTextHandler(os.Stderr, nil)))
	// The socket comes before the interface moves: an interface in its namespace can be configured.
	file, err := ipc.UAPIOpen(*name)
	if err != nil {
		return fmt.Errorf("listen for the configuration of %s: %w", *name, err)
	}
	requests, err := ipc.UAPIListen(*name, file)
	if err != nil {
		return fmt.Errorf("listen for the configuration of %s: %w", *name, err)
	}
	defer requests.Close()
	link, err := openTUN(*name)
	if err != nil {
		return fmt.Errorf("create interface %s: %w", *name, err)
	}
	dev := wgdevice.NewDevice(link, fragmentingBind{conn.NewDefaultBind()}, quietLogger(*name))
	defer dev.Close()
	if err := dev.Up(); err != nil {
		return fmt.Errorf("start %s: %w", *name, err)
	}
	failed := make(chan error, 1)
	go func() {
		for {
			c, err := requests.Accept()
			if err != nil {
				failed <- fmt.Errorf("receive the configuration of %s: %w", *name, err)
				return
			}
			go dev.IpcHandle(c)
		}
	}()
	if err := moveLink(*name, *netns); err != nil {
		return fmt.Errorf("move %s to %s: %w", *name, *netns, err)
	}
	if _, err := os.Stdout.WriteString(ready); err != nil {
		return err // the daemon has ended, and the next one starts another process
	}
	os.Stdout.Close()
	select {
	case <-dev.Wait(): // the interface was deleted
		return nil
	case err := <-failed:
		return err
	}
}

// fragmentingBind also sends datagrams that are larger than the path's MTU.
type fragmentingBind struct{ conn.Bind }

// Send implements conn.Bind. The kernel fragments single datagrams, but refuses a batch (UDP_SEGMENT in udp(7)). The
// peer drops those that it gets twice.
func (b fragmentingBind) Send(datagrams [][]byte, to conn.Endpoint) error {
	err := b.Bind.Send(datagrams, to)
	if !errors.Is(err, unix.EMSGSIZE) && !errors.Is(err, unix.EINVAL) { // which one depends on the kernel's version
		return err
	}
	for i := range datagrams {
		if err := b.Bind.Send(datagrams[i:i+1], to); err != nil {
			return err
		}
	}
	return nil
}

// movedTUN is a TUN device whose interface is in another namespace, where its MTU cannot be read.
type movedTUN struct {
	tun.Device
	fd int32
}

func (movedTUN) MTU() (int, error) { return linkMTU, nil }

// Read returns all waiting packets that fit, so that they are encrypted and sent together. wireguard-go reads once,
// and counts on large TCP segments for its batches. But the kernel splits those when it wraps them in VXLAN.
func (t movedTUN) Read(bufs [][]byte, sizes []int, offset int) (n int, err error) {
	for {
		more, err := t.Device.Read(bufs[n:], sizes[n:], offset)
		if n += more; err != nil || n == len(bufs) || !t.readable() {
			return n, err
		}
	}
}

// readable reports whether a packet is waiting. Errors are left to the next read.
func (t movedTUN) readable() bool {
	n, err := unix.Poll([]unix.PollFd{{Fd: t.fd, Events: unix.POLLIN}}, 0)
	return err == nil && n > 0
}

// openTUN creates a TUN interface, which exists until the process ends or the interface is deleted.
func openTUN(name string) (tun.Device, error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open /dev/net/tun: %w", err)
	}
	req, err := unix.NewIfreq(name)
	if err == nil {
		req.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI | unix.IFF_VNET_HDR)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, req)
	}
	if err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	dev, _, err := tun.CreateUnmonitoredTUNFromFD(fd)
	return movedTUN{dev, int32(fd)}, err
}

func moveLink(name, path string) error {
	ns, err := os.Open(path)
	if err != nil {
		return err
	}
	defer ns.Close()
	link, err := netlink.LinkByName(name)
	if err != nil {
		return err
	}
	if err := netlink.LinkSetMTU(link, linkMTU); err != nil {
		return err
	}
	return netlink.LinkSetNsFd(link, int(ns.Fd()))
}

// quietLogger logs each kind of error once a minute at most. While a node is away, they occur
// all the time.
func quietLogger(name string) *wgdevice.Logger {
	var mu sync.Mutex
	last := make(map[string]time.Time)
	return &wgdevice.Logger{Verbosef: wgdevice.DiscardLogf, Errorf: func(format string, args ...any) {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(last[format]) > time.Minute {
			last[format] = time.Now()
			slog.Error(fmt.Sprintf(format, args...), "interface", name)
		}
	}}
}

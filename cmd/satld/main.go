// SPDX-License-Identifier: BSD-2-Clause

// Command satld is the daemon: it runs services as FreeBSD jails, or as
// containers on Linux, driven by Docker clients over a unix socket.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"syscall"

	"github.com/moby/sys/reexec"
	"github.com/spf13/pflag"

	"satld/gateway"
	"satld/internal/host/dnssockets"
	"satld/internal/host/platform"
	"satld/internal/host/priority"
	"satld/internal/store/limits"
	"satld/internal/util/release"
	"satld/jail/shim"
	"satld/network/wireguard"
	"satld/traffic/forward"
	"satld/traffic/resolver"
)

// The build can replace version and commit (-ldflags -X main.version=...).
var (
	version = release.Version
	commit  = ""
)

// wireGuardCommand runs a WireGuard interface for kernels without one.
const wireGuardCommand = "wireguard"

const needsRoot = "satld must run as root. To let other users control it, see --socket-group."

// Exit statuses.
const (
	exitOK     = 0
	exitFailed = 1
	exitUsage  = 2
)

func main() {
	os.Args[0] = startName(os.Args)
	if reexec.Init() {
		return
	}
	os.Exit(run(os.Args[1:], os.Stdout, os.Stderr))
}

// unpackName is the name under which BuildKit starts this program on FreeBSD to unpack an archive in another root.
// The arguments are the root and a directory in it.
const unpackName = "chrootarchive-unpack-in-chroot"

// startName returns the name under which a command line was started. On FreeBSD, Go replaces a name that is longer
// than the path of the program (syscall.StartProcess). No command of satld is an absolute path.
func startName(args []string) string {
	if len(args) == 3 && filepath.IsAbs(args[1]) {
		return unpackName
	}
	return args[0]
}

// run executes one command line and returns its exit status.
func run(args []string, stdout, stderr io.Writer) int {
	name := ""
	if len(args) > 0 {
		name = args[0]
	}
	switch name {
	case "shim": // started by the daemon, not by users
		protect()
		ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
		defer stop()
		return exitStatus(shim.Main(ctx, args[1:], new(resolver.Standby), new(forward.Guest)), stderr)
	case dnssockets.JailCommand: // started by the daemon, not by users
		protect()
		return exitStatus(dnssockets.JailMain(args[1:]), stderr)
	case wireGuardCommand: // started by the daemon, not by users
		protect()
		debug.FreeOSMemory() // what only the start needed
		return exitStatus(wireguard.Process(args[1:]), stderr)
	case gateway.Command: // started by the daemon, not by users
		protect()
		ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
		defer stop()
		return exitStatus(gateway.Main(ctx), stderr)
	case "version", "--version", "-v":
		fmt.Fprintf(stdout, "satld version %s, build %s\n", version, cmp.Or(commit, release.Commit()))
		return exitOK
	case "help":
		printHelp(stdout)
		return exitOK
	}
	if c, ok := subcommands[name]; ok {
		err := c.run(args[1:], stdout, stderr)
		if errors.Is(err, pflag.ErrHelp) {
			fmt.Fprintf(stdout, "Usage: satld %s\n\n%s\n%s", c.usage, c.help, sameFlags)
			return exitOK
		}
		return exitStatus(err, stderr)
	}
	err := runUntilSignal(args)
	if errors.Is(err, pflag.ErrHelp) {
		printHelp(stdout)
		return exitOK
	}
	return exitStatus(err, stderr)
}

// runUntilSignal runs the daemon until SIGTERM or SIGINT. SIGHUP reloads the
// configuration.
func runUntilSignal(args []string) error {
	read := func() (Config, error) { return load(platform.OS, args) }
	cfg, err := read()
	if err != nil {
		return err
	}
	protect()
	limits.SetWorkload(int64(cfg.WorkloadLimit))
	hup := make(chan os.Signal, 1) // from here on SIGHUP does not end the daemon
	signal.Notify(hup, syscall.SIGHUP)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	log, err := openLogs(cfg, os.Stderr)
	if err != nil {
		return err
	}
	defer log.flush()
	if err := priority.Raise(); err != nil {
		log.Warn("cannot raise the priority of satld; busy tasks can delay it", "err", err)
	}
	go priority.Govern(ctx, log.Logger)
	err = runDaemon(ctx, cfg, log, read, hup)
	if err != nil && cfg.LogOutput == outputSyslog && !isPipe(os.Stderr) {
		log.Error("satld exited", "err", err) // a daemon's stderr is lost, unless it is a pipe to daemon(8)
	}
	return err
}

// isPipe reports whether f is a pipe. daemon(8) creates one for stderr, and logs what it
// reads from it.
func isPipe(f *os.File) bool {
	st, err := f.Stat()
	return err == nil && st.Mode()&os.ModeNamedPipe != 0
}

// exitStatus prints err, if any, and returns the exit status for it.
func exitStatus(err error, stderr io.Writer) int {
	if err == nil || errors.Is(err, context.Canceled) || errors.Is(err, flag.ErrHelp) {
		return exitOK
	}
	fmt.Fprintln(stderr, "satld:", err)
	// An address is probably in use by the installed satld.
	if (errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EADDRINUSE)) && os.Geteuid() != 0 {
		fmt.Fprintln(stderr, needsRoot)
	}
	if errors.As(err, new(usageError)) {
		fmt.Fprintln(stderr, "See 'satld --help'.")
		return exitUsage
	}
	return exitFailed
}

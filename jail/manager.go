// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"satld/internal/host/command"
	"satld/internal/util/keylock"
	"satld/jail/internal/oci"
	"satld/jail/shim"
)

// Config configures a Manager. Only StateDir is required.
type Config struct {
	StateDir    string   // the daemon's state directory; the Manager uses its subdirectory jail
	RuntimePath string   // runc or ocijail; "" searches PATH
	Self        string   // the satld binary, which is run as `Self shim --state-dir DIR`; "" is this program
	ShimArgs    []string // replaces "shim" in tests
	// ShimTimeout is how long the shim may take to answer before it counts as hanging; 0 means
	// shim.DefaultTimeout.
	ShimTimeout time.Duration
	InitPath    string // satl-init; "" looks beside Self and beside this program
	Logger      *slog.Logger
	// CgroupParent is the default of Spec.CgroupParent.
	CgroupParent string

	generation *shim.Generation // of the shim; nil is that of Self
}

// Manager runs the node's containers and implements Runtime. All its state is on
// disk and in the shim, so a new Manager finds every container of an earlier one.
type Manager struct {
	exits  // Wait, AwaitGone
	output // Logs, Attach, Resize
	execs  // Exec
	probes // RunProbe

	cfg     Config
	dir     logDirs
	shim    *shimLink
	driver  oci.Driver
	host    oci.Host
	freezer oci.Freezer // may be nil
	memory  memoryFiles
	changes *notifier
	guard   *commandGuard
	locks   keylock.Locks // held while a container is changed
	log     *slog.Logger

	oomTotal atomic.Int64 //nolint:unused // on Linux, the system's kills at the last call of MemoryKills

	cancel context.CancelFunc // ends the background goroutines
	done   sync.WaitGroup     // waits for them
}

var _ Runtime = (*Manager)(nil)

// Open prepares the state directory and connects to the node's shim, which it
// starts if none runs. If a shim runs but does not answer, Open succeeds and
// keeps trying in the background. ctx bounds only the call itself.
func Open(ctx context.Context, cfg Config) (*Manager, error) {
	cfg, err := cfg.resolve()
	if err != nil {
		return nil, err
	}
	dir := oci.StateDir{Dir: shim.Dir(filepath.Join(cfg.StateDir, "jail"))}
	for _, d := range []string{string(dir.Dir), dir.Containers(), dir.Runtime()} {
		if err := os.MkdirAll(d, 0o700); err != nil {
			return nil, fmt.Errorf("create state directory: %w", err)
		}
	}
	// The kernel lists mounts by their real paths.
	real, err := filepath.EvalSymlinks(string(dir.Dir))
	if err != nil {
		return nil, fmt.Errorf("resolve state directory: %w", err)
	}
	memoryDir := filepath.Join(real, "memory")
	sys, err := newSystem(ctx, cfg, dir, memoryDir)
	if err != nil {
		return nil, err
	}
	m := newManager(cfg, dir, memoryDir, sys)
	if err := m.shim.open(ctx); err != nil {
		m.probes.runner.Close()
		return nil, err
	}
	m.host.Reconcile(ctx)
	if err := m.startBackground(ctx); err != nil {
		m.Close()
		return nil, err
	}
	return m, nil
}

// resolve fills in defaults and makes paths absolute.
func (cfg Config) resolve() (Config, error) {
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	if cfg.StateDir == "" {
		return cfg, errors.New("jail: a state directory is required")
	}
	var err error
	if cfg.StateDir, err = filepath.Abs(cfg.StateDir); err != nil {
		return cfg, fmt.Errorf("resolve state directory: %w", err)
	}
	if cfg.RuntimePath, err = findRuntime(cfg.RuntimePath); err != nil {
		return cfg, err
	}
	if cfg.Self == "" {
		if cfg.Self, err = os.Executable(); err != nil {
			return cfg, fmt.Errorf("find this program: %w", err)
		}
	}
	if cfg.generation == nil {
		g, err := shim.GenerationOf(cfg.Self)
		if err != nil {
			return cfg, err
		}
		cfg.generation = &g
	}
	if cfg.ShimArgs == nil {
		cfg.ShimArgs = []string{"shim"}
	}
	if cfg.InitPath == "" {
		cfg.InitPath = command.FindSatlInit(cfg.Self)
	}
	return cfg, nil
}

func newManager(cfg Config, dir oci.StateDir, memoryDir string, sys oci.System) *Manager {
	changes := newNotifier()
	link := newShimLink(cfg, dir.Dir, changes)
	guard := &commandGuard{dir: dir, frozen: sys.Host.Frozen}
	return &Manager{
		exits:  exits{dir: dir, shim: link, changes: changes},
		output: output{dir: logDirs{dir}, shim: link},
		execs:  execs{dir: dir, shim: link, driver: sys.Driver, guard: guard, log: cfg.Logger},
		probes: probes{runner: sys.Prober, guard: guard, running: make(map[*probe]string)},
		cfg:    cfg, dir: logDirs{dir}, shim: link, driver: sys.Driver, host: sys.Host, freezer: sys.Freezer,
		memory: memoryFiles{dir: memoryDir, host: sys.Host}, changes: changes, guard: guard, log: cfg.Logger,
	}
}

// startBackground starts the goroutines that run until Close. It returns when the shim reports
// the ends of containers, or is known to be unavailable.
func (m *Manager) startBackground(ctx context.Context) error {
	run, cancel := context.WithCancel(context.Background())
	m.cancel = cancel
	_, unavailable := m.shim.Unavailable()
	m.done.Go(func() { m.shim.Watch(run, m.shim.changed) })
	listening := make(chan struct{})
	m.done.Go(func() { m.shim.listen(run, sync.OnceFunc(func() { close(listening) })) })
	for _, e := range m.shim.earlier {
		m.done.Go(func() { m.shim.attend(run, e) })
	}
	m.done.Go(func() { m.host.Work(run) })
	select {
	case <-listening:
	case <-unavailable:
	case <-ctx.Done():
		return fmt.Errorf("wait for events of the shim: %w", ctx.Err())
	}
	return nil
}

// Close disconnects from the containers, which keep running. Each shim ends if it
// holds no container.
func (m *Manager) Close() error {
	m.cancel()
	m.done.Wait()
	m.probes.runner.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	ended, err := m.shim.quit(ctx)
	if ended {
		m.host.Close()
	}
	return err
}

// lock locks a container against other changes. It returns an error if the ID is invalid, or if ctx is
// done first.
func (m *Manager) lock(ctx context.Context, id string) (unlock func(), err error) {
	if err := oci.CheckID(id); err != nil {
		return nil, err
	}
	unlock, err = m.locks.LockContext(ctx, id)
	if err != nil {
		return nil, fmt.Errorf("container %s is busy: %w", id, err)
	}
	return unlock, nil
}

// shimCommand returns the command line of the shim, without options.
func (cfg Config) shimCommand() []string { return append([]string{cfg.Self}, cfg.ShimArgs...) }

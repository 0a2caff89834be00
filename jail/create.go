// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"satld/internal/util/fault"
	"satld/jail/internal/oci"
	"satld/jail/logfile"
	"satld/jail/shim"
)

// cleanupLimit bounds the removal of a container whose creation failed.
const cleanupLimit = 30 * time.Second

// Create implements Runtime.
func (m *Manager) Create(ctx context.Context, spec Spec) (int, error) {
	if err := checkSpec(spec); err != nil {
		return 0, err
	}
	spec.CgroupParent = cmp.Or(spec.CgroupParent, m.cfg.CgroupParent)
	if why, _ := m.shim.Unavailable(); why != nil {
		return 0, fmt.Errorf("create container %s: %w", spec.ID, why)
	}
	unlock, err := m.lock(ctx, spec.ID)
	if err != nil {
		return 0, err
	}
	defer unlock()
	if err := m.dir.keepOldLog(spec); err != nil {
		return 0, err
	}
	if err := m.clear(ctx, spec.ID); err != nil {
		return 0, fmt.Errorf("remove an earlier container %s: %w", spec.ID, err)
	}
	end, err := m.dir.logEnd(spec)
	if err != nil {
		return 0, err
	}
	pid, err := m.create(ctx, spec, end)
	if err == nil {
		return pid, nil
	}
	// Clean up even if ctx is done.
	cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupLimit)
	defer cancel()
	cerr := m.clear(cleanup, spec.ID)
	if cerr == nil {
		cerr = m.dir.revertLog(spec, end)
	}
	if cerr != nil {
		m.log.Warn("cannot remove partly created container", "task_id", spec.TaskID, "container", spec.ID, "err", cerr)
	} else if errors.Is(err, errShimLost) {
		err = fmt.Errorf("%w: %w", ErrCreateInterrupted, err)
	}
	return 0, err
}

func checkSpec(spec Spec) error {
	if err := oci.CheckID(spec.ID); err != nil {
		return err
	}
	if spec.Log != "" {
		if err := oci.CheckID(spec.Log); err != nil {
			return err
		}
	}
	if len(spec.Args) == 0 || spec.Args[0] == "" {
		return fault.Invalid("no command specified")
	}
	if st, err := os.Stat(spec.Rootfs); err != nil || !st.IsDir() || !filepath.IsAbs(spec.Rootfs) {
		return fault.Invalid("container %s: root %q is not a directory with an absolute path (%v)", spec.ID, spec.Rootfs, err)
	}
	if spec.Cwd != "" && !filepath.IsAbs(spec.Cwd) {
		return fault.Invalid("the working directory %q is invalid, it needs to be an absolute path", spec.Cwd)
	}
	for _, mnt := range spec.Mounts {
		if mnt.Type != "bind" && mnt.Type != "tmpfs" {
			return fault.Invalid("mount type unknown: %q", mnt.Type)
		}
		if !belowRoot(mnt.Target) {
			return fault.Invalid("invalid mount path: %q: it must be absolute and below the root", mnt.Target)
		}
	}
	for _, f := range spec.Files {
		if !belowRoot(f.Target) {
			return fault.Invalid("invalid file path: %q: it must be absolute and below the root", f.Target)
		}
	}
	return nil
}

func belowRoot(path string) bool { return filepath.IsAbs(path) && filepath.Clean(path) != "/" }

func (m *Manager) create(ctx context.Context, spec Spec, logEnd logfile.Position) (int, error) {
	who, err := lookupUser(spec.Rootfs, spec.User, spec.Groups)
	if err != nil {
		return 0, err
	}
	if err := m.dir.ResolveSharing(&spec); err != nil {
		return 0, err
	}
	config, err := m.driver.Config(m.memory.addMounts(spec), who)
	if err != nil {
		return 0, err
	}
	if err := m.host.Prepare(ctx, spec, config); err != nil {
		return 0, err
	}
	b, err := json.Marshal(config)
	if err != nil {
		return 0, fmt.Errorf("encode bundle of container %s: %w", spec.ID, err)
	}
	if err := m.memory.prepare(ctx, spec); err != nil {
		return 0, err
	}
	if err := os.Mkdir(m.dir.Container(spec.ID), 0o700); err != nil {
		return 0, fmt.Errorf("create bundle of container %s: %w", spec.ID, err)
	}
	if err := os.WriteFile(m.dir.File(spec.ID, oci.ConfigFile), b, 0o600); err != nil {
		return 0, fmt.Errorf("write bundle of container %s: %w", spec.ID, err)
	}
	if err := m.dir.linkLog(spec, logEnd); err != nil {
		return 0, err
	}
	pid, err := m.runCreate(ctx, spec)
	if err != nil {
		return 0, err
	}
	if err := m.forwardOutput(ctx, spec); err != nil {
		return 0, err
	}
	if err := m.host.Created(ctx, spec); err != nil {
		return 0, err
	}
	return pid, m.memory.fill(ctx, spec)
}

// runCreate runs the runtime's create command through the shim.
func (m *Manager) runCreate(ctx context.Context, spec Spec) (pid int, err error) {
	size := oci.SizeOrDefault(spec.Size)
	file := func(name string) string { return m.dir.File(spec.ID, name) }
	req := shim.CreateRequest{
		Rows: size.Rows, Columns: size.Columns,
		Argv:    m.driver.Create(spec.ID, m.dir.Container(spec.ID), file(oci.PidFile), file(oci.ErrorFile), spec.TTY),
		PidFile: file(oci.PidFile),
		Errors:  file(oci.ErrorFile),
		Timeout: oci.RuntimeLimit,
		Init: shim.Init{
			Jail: m.JailName(spec.ID), TTY: spec.TTY, Stdin: spec.OpenStdin, StdinOnce: spec.StdinOnce, StdinWhole: spec.StdinWhole, Transient: spec.BuildStep,
			LogMaxSize: spec.LogMaxSize, LogMaxFiles: spec.LogMaxFiles, LogCompress: spec.LogCompress, Attached: spec.Attached,
		},
	}
	done := m.host.Creating()
	err = m.shim.call(ctx, func() (err error) {
		pid, err = m.shim.Create(ctx, spec.ID, req)
		return err
	})
	done()
	if err == nil {
		return pid, nil
	}
	if shim.IsKind(err, shim.KindRuntime) {
		if message := m.createMessage(spec.ID); len(message) > 0 {
			return 0, m.driver.Failure(message)
		}
	}
	if !errors.As(err, new(*shim.Error)) && !errors.Is(err, shim.ErrNotResponding) && ctx.Err() == nil {
		err = fmt.Errorf("%w: %w", errShimLost, err)
	}
	return 0, fmt.Errorf("create container %s: %w", spec.ID, err)
}

// forwardOutput makes the shim send a container's output to syslog. The container was not started
// yet, so no output is missed.
func (m *Manager) forwardOutput(ctx context.Context, spec Spec) error {
	if spec.Syslog == nil {
		return nil
	}
	if err := m.shim.Forward(ctx, spec.ID, *spec.Syslog); err != nil {
		return fmt.Errorf("send output of container %s to syslog: %w", spec.ID, err)
	}
	return nil
}

// createMessage returns the runtime's message after it failed to create a container. It is in
// the runtime's log, or else in its stderr, which goes to the container's log.
func (m *Manager) createMessage(id string) []byte {
	if message, err := os.ReadFile(m.dir.File(id, oci.ErrorFile)); err == nil && len(message) > 0 {
		return message
	}
	r, err := m.dir.ownOutput(id)
	if err != nil {
		return nil
	}
	defer r.Close()
	var message []byte
	// After an error, the message is what could be read.
	_ = readAvailable(context.Background(), r, func(p logfile.Piece) error {
		if p.Stream == logfile.Stderr {
			message = append(message, p.Data...)
		}
		return nil
	})
	return message
}

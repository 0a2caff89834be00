// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sys/unix"

	"satld/internal/host/mounttable"
	"satld/internal/host/zfs"
	"satld/test/testutil"
)

// The children work in the state directory $STATE.
func init() {
	// load reads an archive from stdin, and kills itself in the middle of a
	// layer if $DIE says so.
	children["load"] = func() error {
		s, err := Open(Config{StateDir: os.Getenv("STATE")})
		if err != nil {
			return err
		}
		_, err = s.Load(context.Background(), os.Stdin, nil, func(status, id string, current, total int64) {
			if os.Getenv("DIE") != "" && current > 0 {
				unix.Kill(os.Getpid(), unix.SIGKILL)
			}
		})
		return err
	}
	children["import"] = func() error {
		s, err := Open(Config{StateDir: os.Getenv("STATE")})
		if err != nil {
			return err
		}
		_, err = s.Import(context.Background(), os.Stdin, "web:1", "", "", nil)
		return err
	}
	// churn performs every operation that changes the state, forever.
	children["churn"] = func() error {
		s, err := openState()
		if err != nil {
			return err
		}
		archive, err := io.ReadAll(os.Stdin)
		if err != nil {
			return err
		}
		ctx := context.Background()
		fmt.Println("ready")
		for i := 0; ; i++ {
			images, err := s.Load(ctx, bytes.NewReader(archive), nil, nil)
			if err != nil {
				return err
			}
			c := fmt.Sprintf("c%d", i)
			if _, err := s.Mount(ctx, images[0].ID, c); err != nil {
				return err
			}
			if err := errors.Join(s.Tag("web:1", "again:1"), s.Unmount(ctx, c), s.Release(ctx, c)); err != nil {
				return err
			}
			for _, name := range []string{"web:1", "again:1"} {
				if _, _, err := s.Remove(ctx, name, false); err != nil {
					return err
				}
			}
		}
	}
}

// openState opens a store in $STATE, with clones of the pool in $POOL if that is
// set.
func openState() (*Store, error) {
	var c Config
	if dir := os.Getenv("POOL"); dir != "" {
		c = (&zfsPool{dir: dir}).config()
	}
	c.StateDir = os.Getenv("STATE")
	return Open(c)
}

func child(t *testing.T, name, state string, env ...string) *exec.Cmd {
	t.Helper()
	needRoot(t)
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), childVar+"="+name, "STATE="+state)
	cmd.Env = append(cmd.Env, env...)
	cmd.Stderr = testWriter{t}
	return cmd
}

func killed(err error) bool {
	var exit *exec.ExitError
	return errors.As(err, &exit) && exit.Sys().(interface{ Signaled() bool }).Signaled()
}

func TestCrashInLoad(t *testing.T) {
	state := t.TempDir()
	cmd := child(t, "load", state, "DIE=1")
	cmd.Stdin = bytes.NewReader(twoLayers(t))
	if err := cmd.Run(); !killed(err) {
		t.Fatalf("the child was not killed: %v", err)
	}
	if left, _ := filepath.Glob(filepath.Join(state, "images/tmp/layer-*")); len(left) == 0 {
		t.Error("the child was not in the middle of a layer")
	}
	s := open(t, Config{StateDir: state})
	if len(s.List()) != 0 {
		t.Error("there is an image after a crash during its load")
	}
	checkTidy(t, s)
	checkRoot(t, mount(t, s, load(t, s, twoLayers(t)).ID, "c"))
}

func TestCrashInImport(t *testing.T) {
	state := t.TempDir()
	cmd := child(t, "import", state)
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	// More than pipes and buffers hold: once this is written, the first file
	// has been extracted.
	layer := tarOf(t, file{Name: "first", Body: "x"}, file{Name: "big", Body: string(noise(4 << 20))})
	if _, err := in.Write(layer[:3<<20]); err != nil {
		t.Fatal(err)
	}
	cmd.Process.Kill()
	if err := cmd.Wait(); !killed(err) {
		t.Fatal(err)
	}
	if left, _ := filepath.Glob(filepath.Join(state, "images/tmp/layer-*/diff/first")); len(left) != 1 {
		t.Errorf("the child was not in the middle of a layer: %v", left)
	}
	s := open(t, Config{StateDir: state})
	checkTidy(t, s)
	if n := s.LayersSize(); n != 0 {
		t.Errorf("%d bytes of layers are left", n)
	}
}

// TestCrashAnywhere kills the process at random moments. Afterwards the state
// must be consistent, with nothing left over. The seed is logged.
func TestCrashAnywhere(t *testing.T) {
	t.Setenv("TMPDIR", testutil.MemDir(t)) // a killed process loses nothing that is not on the disk yet
	t.Run("overlay", func(t *testing.T) { crashAnywhere(t, Config{}, "") })
	t.Run("zfs", func(t *testing.T) {
		p := newPool(t)
		crashAnywhere(t, p.config(), p.dir)
		if left := append(p.datasets(layersSet), p.datasets(zfs.Containers)...); len(left) > 0 {
			t.Errorf("datasets are left: %v", left)
		}
	})
}

func crashAnywhere(t *testing.T, c Config, pool string) {
	seed := testutil.Seed(t)
	random := rand.New(rand.NewPCG(seed, 0))
	archive := saved(t, "web:1", v1.Config{}, baseLayer(t), topLayer(t))
	state := t.TempDir()
	c.StateDir, c.Logger = state, slog.New(slog.NewTextHandler(testWriter{t}, nil))
	open(t, c).Close()
	for round := range 12 {
		cmd := child(t, "churn", state, "POOL="+pool)
		cmd.Stdin = bytes.NewReader(archive)
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		io.ReadFull(out, make([]byte, len("ready\n")))
		time.Sleep(time.Duration(random.Int64N(int64(150 * time.Millisecond)))) // a random moment
		cmd.Process.Kill()
		if err := cmd.Wait(); !killed(err) {
			t.Fatal(err)
		}
		s, err := Open(c)
		if err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
		checkTidy(t, s)
		for _, img := range s.List() {
			checkRoot(t, mount(t, s, img.ID, "check"))
		}
		if err := s.Sweep(t.Context(), nil); err != nil {
			t.Errorf("round %d: %v", round, err)
		}
		if left, err := os.ReadDir(s.containers.dir); err != nil || len(left) > 0 {
			t.Errorf("round %d: containers left: %v %v", round, left, err)
		}
		if left, err := mounttable.MountedBelow(state); err != nil || len(left) > 0 {
			t.Errorf("round %d: mounts left: %v %v", round, left, err)
		}
		checkTidy(t, s)
		for _, img := range s.List() {
			if _, _, err := s.Remove(t.Context(), img.ID, true); err != nil {
				t.Errorf("round %d: %v", round, err)
			}
		}
		s.Close()
	}
}

// TestMountLeftInTmp covers a crash in the middle of Open.
func TestMountLeftInTmp(t *testing.T) {
	s := open(t, Config{})
	s.Close()
	point := s.images.path("tmp", "try-1")
	if err := os.Mkdir(point, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("tmpfs", point, "tmpfs", 0, "size=64k"); err != nil {
		t.Fatal(err)
	}
	checkTidy(t, open(t, Config{StateDir: filepath.Dir(s.images.dir)}))
}

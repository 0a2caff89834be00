// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"satld/internal/host/atomicfile"
	"satld/test/testutil"
)

// moverVar holds a directory for a test binary that runs moveForever in place of its tests.
const moverVar = "SATLD_VOLUME_TEST_MOVES"

func init() { children[moverVar] = moveForever }

// decidedName is the file that stands for the cluster's store: the ID of the last move that was decided.
const decidedName = "decided"

// twoNodes opens the stores of two nodes below dir, and ends the moves that were interrupted.
func twoNodes(ctx context.Context, dir string) (nodes [2]*Store, err error) {
	decided, err := os.ReadFile(filepath.Join(dir, decidedName))
	if err != nil {
		return nodes, err
	}
	for i := range nodes {
		if nodes[i], err = Open(Config{StateDir: filepath.Join(dir, fmt.Sprint("node", i))}); err != nil {
			return nodes, err
		}
		nodes[i].Resume(ctx)
	}
	for _, s := range nodes {
		for _, m := range s.Moves() {
			if err := s.Finish(ctx, m.ID, m.ID == string(decided)); err != nil {
				return nodes, err
			}
		}
	}
	return nodes, nil
}

// moveForever moves the volume "data" from one node to the other and back. Its file has a number that
// grows during each move, and is printed at the end.
func moveForever(dir string) error {
	ctx := context.Background()
	nodes, err := twoNodes(ctx, dir)
	if err != nil {
		return err
	}
	fmt.Println("0")
	for {
		from, to := nodes[0], nodes[1]
		if from.get("data") == nil {
			from, to = to, from
		}
		id := NewName()[:20]
		file := filepath.Join(from.data("data"), "file")
		number, err := strconv.Atoi(content(file))
		if err != nil {
			return err
		}
		for received := range 3 {
			if received == 2 {
				err = from.Depart(ctx, "data", id)
			} else {
				number++
				err = atomicfile.Write(file, []byte(strconv.Itoa(number)), 0o600)
			}
			var stream bytes.Buffer
			sender, sendErr := from.Send(ctx, "data", id, to.Formats())
			if err := errors.Join(err, sendErr); err != nil {
				return err
			}
			if _, err := sender.Pass(ctx, received, &stream); err != nil {
				return err
			}
			if err := to.Receive(ctx, "data", id, &stream); err != nil {
				return err
			}
		}
		err = atomicfile.WriteDurably(filepath.Join(dir, decidedName), []byte(id), 0o600)
		if err := errors.Join(err, to.Finish(ctx, id, true), from.Finish(ctx, id, true)); err != nil {
			return err
		}
		fmt.Println(number)
	}
}

// Both nodes are killed at any moment of a move. Afterwards exactly one has the volume, with the latest
// data, and the other has nothing.
func TestMoveKilled(t *testing.T) {
	testutil.Slow(t, "moves a volume about 20 times")
	dir := t.TempDir()
	write(t, "none", dir, decidedName)
	nodes, err := twoNodes(t.Context(), dir)
	try(t, err)
	v := create(t, nodes[0], Spec{Name: "data"}, "")
	write(t, "0", v.Path, "file")
	files := 300
	if runtime.GOOS == "freebsd" {
		files = 10 // each is synced by itself, and the host may be emulated
	}
	for i := range files {
		write(t, strings.Repeat("x", i), v.Path, fmt.Sprint("other", i))
	}
	moves := 0
	var move time.Duration // how long one takes on this machine
	for move == 0 || moves < 8 {
		cmd := exec.Command(os.Args[0])
		cmd.Env = append(os.Environ(), moverVar+"="+dir)
		cmd.Stderr = os.Stderr
		out, err := cmd.StdoutPipe()
		try(t, err, cmd.Start())
		lines := bufio.NewScanner(out)
		if !lines.Scan() {
			t.Fatal(cmd.Wait())
		}
		begin := time.Now()
		if move > 0 {
			time.AfterFunc(rand.N(3*move), func() { cmd.Process.Kill() })
		}
		last := 0
		for lines.Scan() {
			if moves++; move == 0 {
				move = time.Since(begin)
				try(t, cmd.Process.Kill())
			}
			if last, err = strconv.Atoi(lines.Text()); err != nil {
				t.Fatal(err)
			}
		}
		if err := cmd.Wait(); !strings.Contains(err.Error(), "killed") {
			t.Fatal(err)
		}
		nodes, err := twoNodes(t.Context(), dir)
		try(t, err)
		has := slices.IndexFunc(nodes[:], func(s *Store) bool { return s.get("data") != nil })
		if has < 0 {
			t.Fatal("the volume is gone")
		}
		if left := names(t, nodes[1-has].Dir()); len(left) > 0 {
			t.Fatalf("the other node has %q", left)
		}
		path := nodes[has].data("data")
		if number, err := strconv.Atoi(content(path, "file")); err != nil || number < last {
			t.Fatalf("the file has %d after %d, %v", number, last, err)
		}
		all := slices.DeleteFunc(names(t, path), func(name string) bool { return name == atomicfile.TempName("file") }) // of the killed writer
		if len(all) != files+1 || len(content(path, fmt.Sprint("other", files-1))) != files-1 {
			t.Fatalf("the volume has %d files", len(all))
		}
	}
}

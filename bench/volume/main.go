// SPDX-License-Identifier: BSD-2-Clause

// Command volume compares the throughput of a container's volume with that of the file system that
// stores it. The container has the volume at /data, and this program at /bench:
//
//	volume -dir DIR -rounds N COMMAND...   COMMAND runs what follows in the container, such as satl exec
//	volume -io DIR                         measures DIR once, and prints MB/s for writes and reads
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

const (
	blocks    = 256
	blockSize = 1 << 20
)

func main() {
	log.SetFlags(0)
	log.SetPrefix("bench/volume: ")
	single := flag.String("io", "", "`directory` to measure once")
	dir := flag.String("dir", "", "`directory` on the file system that stores the volume")
	rounds := flag.Int("rounds", 9, "repetitions")
	flag.Parse()
	if *single != "" {
		write, read, err := measure(*single)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(write, read)
		return
	}
	var bare, volume [2]float64  // writes, reads: sums of all rounds
	for i := range *rounds * 2 { // in turns, in the order bare, volume, volume, bare, so that a slow moment affects both
		log.Printf("measuring writes and reads (%d of %d)", i+1, *rounds*2)
		figures, argv := &bare, []string{os.Args[0], "-io", *dir}
		if i%4 == 1 || i%4 == 2 {
			figures, argv = &volume, append(slices.Clone(flag.Args()), "/bench", "-io", "/data")
		}
		out, err := exec.Command(argv[0], argv[1:]...).Output()
		var write, read float64
		if err == nil {
			_, err = fmt.Sscan(string(out), &write, &read)
		}
		if err != nil {
			log.Fatalf("%q: %v", argv, err)
		}
		figures[0], figures[1] = figures[0]+write, figures[1]+read
	}
	for i, what := range []string{"writes with fsync", "reads from the disk"} {
		fmt.Printf("%-20s  volume %5.0f MB/s  file system %5.0f MB/s  ratio %.2f  (target >= 0.95)\n", what, volume[i]/float64(*rounds), bare[i]/float64(*rounds), volume[i]/bare[i])
	}
}

// measure writes a file to the disk, drops it from the cache, and reads it. It returns MB/s.
func measure(dir string) (write, read float64, err error) {
	f, err := os.Create(filepath.Join(dir, "throughput"))
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(f.Name())) }()
	rate := func(begun time.Time) float64 { return blocks * blockSize / 1e6 / time.Since(begun).Seconds() }
	block := make([]byte, blockSize)
	for i := range block {
		block[i] = byte(i * i >> 8)
	}
	begun := time.Now()
	for range blocks {
		if _, err := f.Write(block); err != nil {
			return 0, 0, err
		}
	}
	if err := f.Sync(); err != nil {
		return 0, 0, err
	}
	write = rate(begun)
	if err := unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED); err != nil {
		return 0, 0, err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return 0, 0, err
	}
	begun = time.Now()
	for range blocks {
		if _, err := io.ReadFull(f, block); err != nil {
			return 0, 0, err
		}
	}
	return write, rate(begun), nil
}

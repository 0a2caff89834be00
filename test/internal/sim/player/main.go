// SPDX-License-Identifier: BSD-2-Clause

// Player plays the schedule on its standard input in the current directory, for package sim.
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"satld/test/internal/schedule"
	"satld/test/internal/sim"
	"satld/test/internal/sim/world"
)

func main() {
	logs := flag.Bool("logs", false, "add the logs of the daemons to the trace")
	flag.Parse()
	if err := play(*logs); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func play(logs bool) error {
	if time.Now().Year() != 2009 { // where that clock begins
		return errors.New("build this program with -tags faketime")
	}
	slog.SetDefault(slog.New(slog.DiscardHandler))
	text, err := io.ReadAll(os.Stdin)
	if err != nil {
		return err
	}
	s, err := schedule.Parse(string(text))
	if err != nil {
		return err
	}
	dir, err := os.Getwd()
	if err != nil {
		return err
	}
	trace, err := os.Create(sim.TraceFile)
	if err != nil {
		return err
	}
	result, err := json.Marshal(world.Play(s, world.Config{Dir: dir, Trace: trace, Logs: logs}))
	return errors.Join(err, trace.Close(), os.WriteFile(sim.ResultFile, result, 0o600))
}

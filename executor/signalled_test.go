// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"testing"
	"testing/synctest"
	"time"
)

// A signal ends the restarts of a container only if it ends the process, also with another daemon in between.
func TestRestartAfterSignal(t *testing.T) {
	for _, c := range []struct {
		name    string
		signals []string
		after   time.Duration
		code    int
		want    State
	}{
		{"QUIT survived, crash at once", []string{"QUIT"}, 0, 1, Restarting},
		{"QUIT survived, killed later", []string{"QUIT"}, time.Hour, 137, Restarting},
		{"QUIT survived, exit later", []string{"QUIT"}, time.Hour, 0, Restarting},
		{"INT survived, crash", []string{"INT"}, time.Second, 139, Restarting},
		{"TERM survived, crash later", []string{"TERM"}, time.Minute, 1, Restarting},
		{"shutdown on QUIT", []string{"QUIT"}, time.Second, 0, Exited},
		{"death by INT", []string{"INT"}, 0, 130, Exited},
		{"error on TERM", []string{"TERM"}, time.Second, 1, Exited},
		{"slow shutdown on TERM", []string{"TERM", "QUIT"}, time.Hour, 0, Exited},
	} {
		for _, newDaemon := range []bool{false, true} {
			t.Run(c.name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					b := newBench(t)
					defer func() { b.close() }()
					b.rt.ignoreTerm = true
					p := startWithPolicy(t, b, "always", 0)
					for _, sig := range c.signals {
						if err := b.node.Kill(t.Context(), p.id, sig); err != nil {
							t.Fatal(err)
						}
					}
					synctest.Wait()
					if newDaemon {
						b.close()
						b.open()
					}
					time.Sleep(c.after)
					p.exit(c.code)
					if got := mustGet(t, b, "one").State; got != c.want {
						t.Errorf("the container is %v, want %v", got, c.want)
					}
				})
			})
		}
	}
}

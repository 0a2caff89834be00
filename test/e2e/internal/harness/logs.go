// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/docker/docker/api/types/events"
)

// EventOf returns the time of a container's first event with an action.
func EventOf(list []events.Message, id string, action events.Action) (at time.Time, ok bool) {
	for _, m := range list {
		if m.Actor.ID == id && m.Action == action {
			return time.Unix(0, m.TimeNano), true
		}
	}
	return time.Time{}, false
}

// LastWrite returns the time and size of a file after its last write.
func LastWrite(t *testing.T, path string) string {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(info.ModTime().UnixNano(), " ", info.Size())
}

// FullLog returns the daemon's whole log.
func (d *Daemon) FullLog() string {
	d.T.Helper()
	data, err := os.ReadFile(d.Log.Name())
	if err != nil {
		d.T.Fatal(err)
	}
	return string(data)
}

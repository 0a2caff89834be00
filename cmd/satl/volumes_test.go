// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/docker/cli/cli/command/formatter"
	volumetypes "github.com/docker/docker/api/types/volume"

	"satld/api/satl"
	"satld/cmd/satl/internal/connection"
	"satld/cmd/satl/internal/daemontest"
	"satld/internal/model/volumeapi"
)

func TestVolumeList(t *testing.T) {
	t.Parallel()
	last := time.Now().Add(-130 * time.Minute)
	d, _ := daemontest.Answering(t, map[string]any{"GET /satl/v1/volumes": []volumeapi.Volume{
		{Name: "shop_data", NodeID: "id1", Node: "n1", Size: 1500000, Labels: map[string]string{"tier": "db", "a": "b"}, Snapshots: 3, Last: &last,
			Users: []volumeapi.VolumeUser{{Name: "shop_db.1", Running: true}, {Name: "backup"}, {Name: "shop_db.1"}}},
		{Name: "old", NodeID: "id2", Node: "n2", Size: -1, Problem: "node n2 is down: start it"},
		{Name: "lost", Size: -1, Problem: "it is lost", Waiting: []volumeapi.VolumeWaiter{{Name: "web.2", Reason: "it is lost"}}},
		{Name: "logs", Node: "n1", Waiting: []volumeapi.VolumeWaiter{{Name: "web.1", Reason: "node n1 is drained: run 'satl node update --availability active n1'"}}},
	}})
	trouble := []string{"old: node n2 is down: start it\n", "web.1 waits for logs: node n1 is drained: run 'satl node update --availability active n1'\n",
		"start it\nweb.2 waits for lost: it is lost\n"}
	expect(t, d, 0, []string{
		"NAME        NODE      SIZE      USERS               SNAPSHOTS   LAST SNAPSHOT   STATUS\n",
		"shop_data   n1        1.5MB     backup, shop_db.1   3           2 hours ago     ready\n",
		"old         n2        -         -                   0           -               unavailable\n", "logs ", "1 task waiting\n",
	}, trouble, "volume", "ls")
	for _, c := range []struct{ args, want string }{
		{"-q", "shop_data\nold\nlost\nlogs\n"},
		{"--format {{.Name}}:{{.Label\x00\"tier\"}}", "shop_data:db\nold:\nlost:\nlogs:\n"},
		{"--format table\x00{{.Name}}\\t{{.Labels}} -f label=tier", "NAME        LABELS\nshop_data   a=b,tier=db\n"},
		{"-q -f dangling=true", "old\n"},
		{"-q -f dangling=false -f node=id1", "shop_data\n"},
		{"-q -f node=n1 -f name=og -f driver=local", "logs\n"},
		{"-q -f driver=nfs", ""},
	} {
		args := strings.Fields(c.args)
		for i := range args {
			args[i] = strings.ReplaceAll(args[i], "\x00", " ")
		}
		stdout, stderr, code := runSatl(t, []string{connection.EnvHost + "=" + d.Socket}, append([]string{"volume", "ls"}, args...)...)
		if code != 0 || stdout != c.want || stderr != "" {
			t.Errorf("volume ls %s: exit %d\n%q, want\n%q\nstderr: %s", c.args, code, stdout, c.want, stderr)
		}
	}
	stdout, _, _ := runSatl(t, []string{connection.EnvHost + "=" + d.Socket}, "volume", "ls", "--format", "json", "-f", "name=shop")
	var shown map[string]string
	if err := json.Unmarshal([]byte(stdout), &shown); err != nil || shown["Name"] != "shop_data" || shown["Driver"] != "local" {
		t.Errorf("--format json: %v\n%s", err, stdout)
	}
	expect(t, d, 1, nil, []string{"invalid filter"}, "volume", "ls", "-f", "nosuch=1")
}

func TestVolumeListHasDockersFormats(t *testing.T) {
	t.Parallel()
	var docker strings.Builder
	var fields map[string]string
	if err := formatter.VolumeWrite(formatter.Context{Output: &docker, Format: formatter.JSONFormatKey}, []*volumetypes.Volume{{}}); err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal([]byte(docker.String()), &fields); err != nil || len(fields) == 0 {
		t.Fatalf("%s: %v", &docker, err)
	}
	d, _ := daemontest.Answering(t, map[string]any{"GET /satl/v1/volumes": []volumeapi.Volume{{Name: "data", Mountpoint: "/v/data", Users: []volumeapi.VolumeUser{{}}}}})
	var keys []string
	var columns string
	for field := range fields {
		keys = append(keys, `"`+field+`":`)
		columns += "{{." + field + "}}|"
	}
	stdout, stderr, code := runSatl(t, []string{connection.EnvHost + "=" + d.Socket}, "volume", "ls", "--format", "table "+columns)
	if header, _, _ := strings.Cut(stdout, "\n"); code != 0 || len(regexp.MustCompile(`[A-Z]\|`).FindAllString(header, -1)) != len(fields) {
		t.Errorf("one of %s has no header: %s%s", columns, stdout, stderr)
	}
	expect(t, d, 0, keys, nil, "volume", "ls", "--format", "json")
	expect(t, d, 0, []string{"/v/data local 1\n"}, nil, "volume", "ls", "--format", "{{.Mountpoint}} {{.Scope}} {{.Links}}")
	expect(t, d, 0, []string{"name: data\ndriver: local\n"}, nil, "volume", "ls", "--format", "raw")
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "config.json"), []byte(`{"volumesFormat": "at {{.Mountpoint}}"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	expect(t, d, 0, []string{"at /v/data\n"}, nil, "--config", dir, "volume", "ls")
}

// TestVolumeListOfWorker also checks volumes with a size limit and with warnings.
func TestVolumeListOfWorker(t *testing.T) {
	t.Parallel()
	limit := map[string]string{"size": "10g"}
	d, _ := daemontest.Answering(t, map[string]any{"GET /satl/v1/volumes": []volumeapi.Volume{
		{Name: "data", Size: 1 << 30, Options: limit, Warnings: []string{"the last scheduled snapshot failed: no space left"}}, {Name: "new", Size: -1, Options: limit},
	}})
	d.Swarm = "active/worker"
	expect(t, d, 0, []string{"1.074GB / 10.74GB ", " warning\n", " - / 10.74GB ", " ready\n"},
		[]string{"this node is a worker: only its own volumes are shown\n", "data: the last scheduled snapshot failed: no space left\n"}, "volume", "ls")
	d.Swarm = "active/manager"
	expect(t, d, 0, []string{"data\nnew\n"}, nil, "volume", "ls", "-q")
}

func TestVolumeSnapshotCommands(t *testing.T) {
	t.Parallel()
	d, body := daemontest.Answering(t, map[string]any{
		"POST /satl/v1/volumes/data/snapshots": satl.VolumeSnapshot{Name: "before-update"},
		"GET /satl/v1/volumes/data/snapshots": []satl.VolumeSnapshot{
			{Name: "before-update", Created: time.Now().Add(-190 * time.Minute)}, {Name: "daily-1", Created: time.Now(), Schedule: "daily"}},
		"DELETE /satl/v1/volumes/data/snapshots/a": nil,
		"POST /satl/v1/volumes/data/clone":         volumeapi.Volume{Name: "copy"},
		"POST /satl/v1/volumes/data/update":        volumeapi.Volume{Name: "data"},
	})
	sends := func(request, want string) {
		t.Helper()
		if got := body(request); got != want {
			t.Errorf("%s sent %s, want %s", request, got, want)
		}
	}
	expect(t, d, 0, []string{"before-update\n"}, nil, "volume", "snapshot", "data", "before-update")
	sends("POST /satl/v1/volumes/data/snapshots", `{"Name":"before-update"}`)
	expect(t, d, 0, []string{"before-update\n"}, nil, "volume", "snapshot", "data")
	sends("POST /satl/v1/volumes/data/snapshots", `{"Name":""}`)
	expect(t, d, 0, []string{"NAME            CREATED", "before-update   3 hours ago", "daily-1  ", " daily\n"}, nil, "volume", "snapshots", "data")
	expect(t, d, 0, []string{"before-update\ndaily-1\n"}, nil, "volume", "snapshots", "-q", "data")
	expect(t, d, 1, []string{"a\n"}, []string{"no such thing"}, "volume", "rm-snapshot", "data", "b", "a")
	expect(t, d, 0, []string{"copy\n"}, nil, "volume", "clone", "data@daily-1", "copy")
	sends("POST /satl/v1/volumes/data/clone", `{"Name":"copy","Snapshot":"daily-1"}`)
	expect(t, d, 0, []string{"data\n"}, nil, "volume", "update", "--label-add", "a=b,c", "--label-rm", "d", "--snapshots", "hourly:24,daily:7", "--snapshots-before", "", "data")
	sends("POST /satl/v1/volumes/data/update", `{"AddLabels":{"a":"b,c","satl.volume.snapshots":"hourly:24,daily:7"},"RemoveLabels":["d","satl.volume.snapshots.before"]}`)
	expect(t, d, 0, []string{"data\n"}, nil, "volume", "update", "--opt", "size=20G", "-o", "compression=zstd", "data")
	sends("POST /satl/v1/volumes/data/update", `{"AddLabels":{},"RemoveLabels":null,"Options":{"compression":"zstd","size":"20G"}}`)
	expect(t, d, 1, nil, []string{"nothing to change: see 'satl volume update --help'"}, "volume", "update", "data")
}

func TestVolumeCreateWithSchedule(t *testing.T) {
	t.Parallel()
	d, body := daemontest.Answering(t, map[string]any{"POST /volumes/create": map[string]string{"Name": "data"}})
	expect(t, d, 0, []string{"data\n"}, nil, "volume", "create", "--snapshots", "hourly:24,daily:7", "--label", "a=b", "data")
	var sent struct{ Labels map[string]string }
	if err := json.Unmarshal([]byte(body("POST /volumes/create")), &sent); err != nil || len(sent.Labels) != 2 || sent.Labels["satl.volume.snapshots"] != "hourly:24,daily:7" {
		t.Errorf("labels %v, %v", sent.Labels, err)
	}
}

// A move and a rollback show their progress on stderr, and end with the result of the daemon.
func TestVolumeProgress(t *testing.T) {
	t.Parallel()
	answers := map[string][]volumeapi.VolumeProgress{
		"/satl/v1/volumes/data/move":     {{Status: "copying"}, {Bytes: 5}, {Status: "copying", Bytes: 10}, {Status: "starting shop_db.1", Down: 1300 * time.Millisecond}, {Done: true}},
		"/satl/v1/volumes/data/rollback": {{Status: "stopping tasks"}, {Error: "volume data has no snapshot x"}},
		"/satl/v1/volumes/idle/move":     {{Done: true}},
		"/satl/v1/volumes/lost/move":     {{Status: "copying"}},
	}
	d := daemontest.Start(t, func(w http.ResponseWriter, r *http.Request) {
		if node := r.URL.Query().Get("node"); node != "n 1" && strings.Contains(r.URL.Path, "/data/") {
			t.Errorf("%s: node %q", r.URL, node)
		}
		for _, p := range answers[r.URL.Path] {
			_ = json.NewEncoder(w).Encode(p)
		}
	})
	for _, c := range []struct {
		args           []string
		code           int
		stdout, stderr string
	}{
		{[]string{"move", "--node", "n 1", "data", "n2"}, 0, "data\n", "copying\nstarting shop_db.1\ndown for 1.3s\n"},
		{[]string{"rollback", "--node", "n 1", "data", "x"}, 1, "", "stopping tasks\nError response from daemon: volume data has no snapshot x\n"},
		{[]string{"move", "idle", "n2"}, 0, "idle\n", ""},
		{[]string{"move", "lost", "n2"}, 1, "", "copying\nsatld stopped answering: 'satl volume ls' shows where the volume is\n"},
	} {
		stdout, stderr, code := runSatl(t, []string{connection.EnvHost + "=" + d.Socket}, append([]string{"volume"}, c.args...)...)
		if code != c.code || stdout != c.stdout || stderr != c.stderr {
			t.Errorf("volume %q: exit %d, want %d\nstdout: %q, want %q\nstderr: %q, want %q", c.args, code, c.code, stdout, c.stdout, stderr, c.stderr)
		}
	}
}

func TestVolumeCommandsOfNode(t *testing.T) {
	t.Parallel()
	d, _ := daemontest.Answering(t, map[string]any{
		"GET /satl/v1/volumes/data":    volumetypes.Volume{Name: "data", Mountpoint: "/x"},
		"DELETE /satl/v1/volumes/data": nil, "DELETE /satl/v1/volumes/busy": 409,
	})
	expect(t, d, 0, []string{`"Mountpoint": "/x"`}, nil, "volume", "inspect", "--node", "n2", "data")
	expect(t, d, 1, []string{"data /x\n"}, []string{"no such thing"}, "volume", "inspect", "-f", "{{.Name}} {{.Mountpoint}}", "data", "none")
	expect(t, d, 1, []string{"data\n"}, []string{"it is refused\n", "no such thing\n", "the name is empty"}, "volume", "rm", "--node", "n2", "busy", "none", "", "data")
	for args, want := range map[string]string{"": "", "--node n2": "node=n2", "--node n2 -f": "force=1&node=n2"} {
		query := make(chan string, 1)
		d := daemontest.Start(t, func(_ http.ResponseWriter, r *http.Request) { query <- r.URL.RawQuery })
		expect(t, d, 0, []string{"data\n"}, nil, append([]string{"volume", "rm", "data"}, strings.Fields(args)...)...)
		if got := <-query; got != want {
			t.Errorf("volume rm %s: query %q, want %q", args, got, want)
		}
	}
}

// An export that fails leaves an existing file as it was, and no other file.
func TestVolumeExportAndImport(t *testing.T) {
	t.Parallel()
	imported := make(chan string, 1)
	d := daemontest.Start(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/satl/v1/volumes/data/export":
			fmt.Fprint(w, "archive of ", r.URL.Query().Get("snapshot"))
		case "/satl/v1/volumes/broken/export":
			fmt.Fprint(w, "half")
			_ = http.NewResponseController(w).Flush()
			panic(http.ErrAbortHandler)
		case "/satl/v1/volumes/new/import":
			data, err := io.ReadAll(r.Body)
			if err != nil {
				t.Error(err)
			}
			imported <- r.URL.RawQuery + " " + string(data)
			fmt.Fprint(w, `{"Name":"new"}`)
		default:
			w.WriteHeader(http.StatusNotFound)
		}
	})
	dir := t.TempDir()
	file := filepath.Join(dir, "backup.tar")
	expect(t, d, 0, []string{"archive of s1"}, nil, "volume", "export", "data@s1")
	expect(t, d, 0, nil, nil, "volume", "export", "data", "-o", file)
	expect(t, d, 1, nil, []string{"read the archive from satld: unexpected EOF"}, "volume", "export", "broken", "-o", file)
	expect(t, d, 0, nil, nil, "volume", "export", "data", "-o", "/dev/null")
	if info, err := os.Stat("/dev/null"); err != nil || info.Mode().IsRegular() {
		t.Fatalf("/dev/null was replaced: %v", err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
		t.Errorf("files after a failed export: %v, %v", left, err)
	}
	if data, err := os.ReadFile(file); err != nil || string(data) != "archive of " {
		t.Errorf("file after a failed export: %q, %v", data, err)
	}
	expect(t, d, 0, []string{"new\n"}, nil, "volume", "import", "-o", "size=1G", "--label", "path=/x/y", "--snapshots", "daily:7", "--node", "n2", "new", file)
	if got, want := <-imported, "label=path%3D%2Fx%2Fy&label=satl.volume.snapshots%3Ddaily%3A7&node=n2&option=size%3D1G archive of "; got != want {
		t.Errorf("imported %q, want %q", got, want)
	}
	expect(t, d, 1, nil, []string{"no such file"}, "volume", "import", "new", filepath.Join(dir, "missing"))
	expect(t, d, 1, nil, []string{dir + " is a directory, not an archive: run tar -C " + dir + " -c . | satl volume import new -\n"}, "volume", "import", "new", dir)
}

// Docker's flags for CSI volumes work as on a daemon that has none.
func TestClusterVolumeFlags(t *testing.T) {
	t.Parallel()
	data := map[string]string{"Name": "data"}
	d, body := daemontest.Answering(t, map[string]any{
		"GET /volumes": map[string]any{"Volumes": []any{data}}, "GET /satl/v1/volumes/data": data, "POST /satl/v1/volumes/data/update": data,
	})
	for flag, want := range map[string]string{"--quiet=false": "VOLUME NAME   GROUP     DRIVER    AVAILABILITY   STATUS\n", "-q": ""} {
		if out, stderr, code := runSatl(t, []string{connection.EnvHost + "=" + d.Socket}, "volume", "ls", "--cluster", flag); out != want || code != 0 {
			t.Errorf("volume ls --cluster %s: exit %d, %q, want %q\n%s", flag, code, out, want, stderr)
		}
	}
	expect(t, d, 1, nil, []string{"no such thing"}, "volume", "update", "--availability", "drain", "nope")
	expect(t, d, 1, nil, []string{"availability of data: it is a local volume"}, "volume", "update", "--availability", "drain", "--label-add", "a=b", "data")
	if sent := body("POST /satl/v1/volumes/data/update"); sent != "" {
		t.Errorf("a refused update sent %s", sent)
	}
}

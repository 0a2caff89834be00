// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: mounts small disks with Linux's mount(2), and its registry listens in a network namespace.

package cluster

import (
	"fmt"
	"io"
	"log"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"satld/api/satl"
	"satld/test/buildclient"
	"satld/test/e2e/internal/harness"
	"satld/test/nettest"
)

// smallSite is a manager and a worker, each with a small disk, and a registry.
type smallSite struct {
	*harness.Site
	manager, worker *harness.Daemon
	disks           map[*harness.Daemon]string
	upload          string // the registry's address for the test
}

func newSmallCluster(t *testing.T, disk func(*testing.T) string, flags ...string) *smallSite {
	harness.Parallel(t)
	s := &smallSite{Site: harness.NewSite(t, 0), disks: map[*harness.Daemon]string{}}
	images := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	upload := httptest.NewServer(images)
	t.Cleanup(upload.Close)
	s.Serve("tcp", harness.SiteRegistry, images)
	for _, name := range []string{"manager", "worker"} {
		dir := disk(t)
		own := []string{"--node-name", name, "--state-dir", filepath.Join(dir, "state"), "--insecure-registries", harness.SiteRegistry}
		d := s.AddNode(append(own, flags...)...)
		d.State, s.disks[d] = filepath.Join(dir, "state"), dir
	}
	s.manager, s.worker, s.upload = s.Nodes[0], s.Nodes[1], upload.Listener.Addr().String()
	s.Join(1, "worker")
	return s
}

// newSmallSite adds the service web, with one replica.
func newSmallSite(t *testing.T, disk func(*testing.T) string, flags ...string) *smallSite {
	s := newSmallCluster(t, disk, flags...)
	s.manager.Docker("swarm", "update", "--task-history-limit", "0") // so that no ended task keeps an image
	s.manager.Create("web", nil, harness.Label("satl.preset", "none"))
	return s
}

// push adds a version with so many MiB of its own to the registry.
func (s *smallSite) push(version int, mib int64) (ref string) {
	archive, err := harness.AppImage()
	nettest.Must(s.T, err)
	base, err := tarball.ImageFromPath(archive, new(harness.Tag("app:1")))
	nettest.Must(s.T, err)
	layer, err := random.Layer(mib<<20, types.DockerLayer)
	nettest.Must(s.T, err)
	img, err := mutate.AppendLayers(base, layer)
	nettest.Must(s.T, err)
	nettest.Must(s.T, remote.Write(harness.Tag(fmt.Sprint(s.upload, "/shop:", version)), img))
	return fmt.Sprint(harness.SiteRegistry, "/shop:", version)
}

// build builds a version with 4 MiB of its own.
func (s *smallSite) build(d *harness.Daemon, version int) (ref string) {
	b := buildclient.Build{Socket: d.Sock, Dir: s.T.TempDir(), Name: fmt.Sprint("built:", version)}
	harness.WriteFile(s.T, filepath.Join(b.Dir, "Dockerfile"), fmt.Sprint("FROM app:1\nRUN head -c 4194304 /dev/urandom > /data", version))
	_, err := b.Run(s.T.Context())
	nettest.Must(s.T, err)
	return b.Name
}

// deploy updates web, and returns the ID of the node that then runs it. No task may fail, because none is restarted.
func (s *smallSite) deploy(ref string, constraints ...string) (nodeID string) {
	s.T.Helper()
	harness.Eventually(s.T, time.Minute, "the update is accepted", func() bool {
		return s.manager.Change("web", func(spec *swarm.ServiceSpec) {
			spec.TaskTemplate.ContainerSpec.Image, spec.TaskTemplate.Placement = ref, &swarm.Placement{Constraints: constraints}
			spec.UpdateConfig = &swarm.UpdateConfig{Monitor: time.Millisecond}
		}) == nil
	})
	harness.Eventually(s.T, time.Minute, ref+" runs", func() bool {
		var tasks []swarm.Task
		s.manager.MustCall("GET", "/tasks", nil, &tasks)
		update := s.manager.Service("web").UpdateStatus
		return update != nil && update.State == swarm.UpdateStateCompleted && slices.ContainsFunc(tasks, func(t swarm.Task) bool {
			name, _, _ := strings.Cut(t.Spec.ContainerSpec.Image, "@")
			nodeID = t.NodeID
			return name == ref && t.Status.State == swarm.TaskStateRunning
		})
	})
	return nodeID
}

const (
	onWorker  = "node.role==worker"
	onManager = "node.role==manager"
)

func checkImages(d *harness.Daemon, exist bool, refs ...string) {
	d.T.Helper()
	for _, ref := range refs {
		if status, _ := d.Call("GET", "/images/"+ref+"/json", nil); (status == 200) != exist {
			d.T.Errorf("image %s: status %d, should exist: %v", ref, status, exist)
		}
	}
}

func (s *smallSite) checkNeverShort() {
	s.T.Helper()
	for i, d := range s.Nodes {
		if strings.Contains(d.FullLog(), "disk is short of space") {
			s.T.Errorf("the disk of node %d was almost full", i)
		}
	}
}

func TestPulledImagesMakeWay(t *testing.T) {
	s := newSmallSite(t, memoryDisk)
	awaited, scheduled, built := s.push(100, 1), s.push(101, 1), s.build(s.manager, 0)
	s.manager.Docker("pull", awaited)
	s.manager.Docker("pull", scheduled)
	s.manager.ExpectSatl(0, "", "service create -d --name yearly --mode replicated-job --preset production --label satl.schedule=@yearly "+scheduled+" true")
	s.deploy(built, onManager)
	tagged, ownTag := s.push(102, 1), harness.SiteRegistry+"/shop:before-upgrade"
	s.manager.Docker("pull", tagged)
	s.manager.Docker("tag", tagged, ownTag)
	s.deploy(tagged, onManager)
	var refs []string
	for version := range 15 {
		refs = append(refs, s.push(version, 10))
		s.deploy(refs[version], onManager)
	}
	checkImages(s.manager, true, refs[11:]...)
	s.deploy(s.push(15, 40), onManager) // more than is free
	checkImages(s.manager, false, refs[:8]...)
	checkImages(s.manager, true, refs[14], awaited, scheduled, built, ownTag, "app:2")
	s.checkNeverShort()
}

func TestBuilderPruneKeepsImages(t *testing.T) {
	s := newSmallCluster(t, memoryDisk)
	built := s.build(s.manager, 1)
	s.manager.ExpectSatl(0, "", "builder prune -af")
	s.manager.Docker("run", "--rm", built, "test", "-s", "/data1")
}

func TestBuiltImagesMakeWayWithPreset(t *testing.T) {
	s := newSmallSite(t, memoryDisk)
	s.manager.ExpectSatl(0, "", "swarm update --preset production")
	neverDeployed := s.build(s.manager, 100)
	var refs []string
	for version := range 35 {
		refs = append(refs, s.build(s.manager, version))
		s.deploy(refs[version], onWorker)
	}
	checkImages(s.manager, false, refs[:5]...)
	checkImages(s.manager, true, append(refs[25:], neverDeployed, "app:2")...)
	s.checkNeverShort()
}

func TestUpdateAvoidsFullDisk(t *testing.T) {
	s := newSmallSite(t, memoryDisk)
	s.manager.Create("others", nil, harness.Replicas(2), func(spec *swarm.ServiceSpec) { // so the worker has fewer tasks
		spec.TaskTemplate.Placement = &swarm.Placement{Constraints: []string{onManager}}
	})
	full := s.deploy(s.push(0, 1), onWorker)
	harness.Eventually(t, 2*time.Minute, "the status knows the full disk", func() bool {
		fillDisk(t, s.disks[s.worker])
		out, _ := s.manager.Satl("status")
		return strings.Contains(out, "the state directory on node worker is full")
	})
	for version := range 2 {
		if s.deploy(s.push(1+version, 4)) == full {
			t.Error("the task runs on the full disk")
		}
	}
}

func TestFreeSpaceOnFullDisk(t *testing.T) {
	for name, c := range map[string]struct {
		disk       func(*testing.T) string
		constraint string
		fault      func(*smallSite)
		volumeRm   string
	}{
		"worker":                  {btrfsDisk, onWorker, func(*smallSite) {}, "volume rm data"},
		"worker without a leader": {memoryDisk, onWorker, func(s *smallSite) { s.manager.Kill() }, "volume rm -f data"},
		"only manager":            {memoryDisk, onManager, (*smallSite).fillStore, "volume rm data"},
		"locked manager":          {memoryDisk, onManager, (*smallSite).lock, "volume rm -f data"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSmallSite(t, c.disk, "--keep-images")
			d := map[string]*harness.Daemon{onManager: s.manager, onWorker: s.worker}[c.constraint]
			built := s.build(d, 0)
			d.Docker("run", "--name", "first", "-v", "data:/data", "app:1", "cp", "/bin/busybox", "/data")
			d.Docker("run", "-v", "/anonymous", "app:1", "true")
			d.MustCall("POST", "/satl/v1/volumes/data/snapshots", satl.SnapshotVolume{Name: "one"}, nil)
			var refs []string
			for version := range 4 {
				refs = append(refs, s.push(version, 2))
				s.deploy(refs[version], c.constraint)
			}
			harness.Eventually(t, time.Minute, "the ended tasks are gone", func() bool { return len(strings.Fields(d.Docker("ps", "-aq"))) == 3 })
			c.fault(s)
			for _, step := range []struct{ command, want string }{
				{"rm first", "first"},
				{"container prune -f", "Deleted Containers"},
				{"volume rm-snapshot data one", ""},
				{c.volumeRm, "data"},
				{"volume prune -af", "Deleted Volumes"},
				{"rmi " + built, "Deleted"},
				{"builder prune -af", "MB"},
				{"image prune -f", "Total"},
				{"system prune -af", refs[0]},
			} {
				fillDisk(t, s.disks[d])
				d.ExpectSatl(0, step.want, step.command)
			}
			checkImages(d, true, refs[2:]...)
		})
	}
}

// fillStore fills the manager's disk until it no longer leads.
func (s *smallSite) fillStore() {
	n := 0
	harness.Eventually(s.T, time.Minute, "changes are refused", func() bool {
		fillDisk(s.T, s.disks[s.manager])
		n++
		status, _ := s.manager.Call("POST", "/configs/create", swarm.ConfigSpec{Annotations: swarm.Annotations{Name: fmt.Sprint("c", n)}, Data: make([]byte, 32<<10)})
		return status == 503
	})
}

// lock restarts the manager without its unlock key, on a full disk.
func (s *smallSite) lock() {
	s.manager.Docker("swarm", "update", "--autolock")
	harness.Eventually(s.T, time.Minute, "the manager is locked", func() bool {
		s.manager.Term()
		free := fillDisk(s.T, s.disks[s.manager])
		s.manager.Start()
		free()
		return s.manager.Docker("info", "--format", "{{.Swarm.LocalNodeState}}") == "locked"
	})
}

func TestExecFreesSpace(t *testing.T) {
	s := newSmallCluster(t, memoryDisk)
	s.worker.Docker("run", "-d", "--name", "db", "-v", "data:/data", "app:1")
	s.worker.Docker("exec", "db", "cp", "/bin/busybox", "/data/junk")
	harness.Eventually(t, time.Minute, "an exec works on the full disk", func() bool { // the daemon may free a few blocks meanwhile
		fillDisk(t, s.disks[s.worker])
		_, stderr, err := s.worker.Try("exec", "db", "rm", "-f", "/data/junk")
		t.Log(stderr)
		return err == nil
	})
}

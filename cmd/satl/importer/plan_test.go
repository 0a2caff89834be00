// SPDX-License-Identifier: BSD-2-Clause

package importer

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/api/types/system"
	"github.com/docker/docker/api/types/volume"
	dockerspec "github.com/moby/docker-image-spec/specs-go/v1"

	"satld/internal/model/dockerlabel"
)

const (
	digest = "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
	nginx  = "nginx:1@" + digest
)

// shop returns a source with a database and a web server, and an empty satld on another machine.
func shop() (Source, Target) {
	two, one := uint64(2), uint64(1)
	web := swarm.ServiceSpec{
		Annotations: swarm.Annotations{Name: "shop_web", Labels: map[string]string{dockerlabel.Stack: "shop"}},
		Mode:        swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: &two}},
		TaskTemplate: swarm.TaskSpec{
			ContainerSpec: &swarm.ContainerSpec{Image: nginx, Configs: []*swarm.ConfigReference{{ConfigID: "c1", ConfigName: "page"}}},
			Networks:      []swarm.NetworkAttachmentConfig{{Target: "n1"}},
		},
		EndpointSpec: &swarm.EndpointSpec{Ports: []swarm.PortConfig{{TargetPort: 80, PublishedPort: 8080}}},
	}
	db := swarm.ServiceSpec{
		Annotations: swarm.Annotations{Name: "shop_db", Labels: map[string]string{dockerlabel.Stack: "shop"}},
		Mode:        swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: &one}},
		TaskTemplate: swarm.TaskSpec{
			ContainerSpec: &swarm.ContainerSpec{
				Image: "shop/db:1", Secrets: []*swarm.SecretReference{{SecretID: "s1", SecretName: "password"}},
				Mounts: []mount.Mount{{Type: mount.TypeVolume, Source: "data", Target: "/data"}},
			},
			Networks: []swarm.NetworkAttachmentConfig{{Target: "n1"}},
		},
	}
	src := Source{
		State: State{
			Info:     system.Info{Name: "old", Swarm: swarm.Info{NodeID: "node1"}},
			Services: []swarm.Service{{ID: "web1", Spec: web}, {ID: "db1", Spec: db}},
			Configs:  []swarm.Config{{ID: "c1", Spec: swarm.ConfigSpec{Annotations: swarm.Annotations{Name: "page"}, Data: []byte("hello")}}},
			Secrets:  []swarm.Secret{{ID: "s1", Spec: swarm.SecretSpec{Annotations: swarm.Annotations{Name: "password"}}}},
			Networks: []network.Summary{
				{ID: "n1", Name: "back", Driver: "overlay", Scope: "swarm", IPAM: network.IPAM{Config: []network.IPAMConfig{{Subnet: "10.0.1.0/24"}}}},
				{ID: "n2", Name: "ingress", Driver: "overlay", Ingress: true}, {ID: "n3", Name: "bridge", Driver: "bridge"},
			},
			Volumes: []*volume.Volume{{Name: "data", Driver: "local"}, {Name: "other", Driver: "local"}, {Name: strings.Repeat("a", 64), Driver: "local"}},
			Images: map[string]ImageInfo{
				nginx:       {InspectResponse: image.InspectResponse{ID: "i1", RepoDigests: []string{"nginx@" + digest}}},
				"shop/db:1": {InspectResponse: image.InspectResponse{ID: "i2", RepoDigests: []string{"postgres@sha256:def"}}}, // another name of it
			},
		},
		Pools: []string{"10.0.0.0/8"},
		Users: map[string][]User{"data": {{Container: "shop_db.1.x", ServiceID: "db1"}}},
	}
	dst := Target{
		State: State{
			Info:   system.Info{Name: "new", Swarm: swarm.Info{NodeID: "node2"}},
			Nodes:  []swarm.Node{{ID: "node2", Description: swarm.NodeDescription{Hostname: "new"}}},
			Images: map[string]ImageInfo{nginx: {InRegistry: true}},
		},
		Checks: map[string]Check{},
	}
	return src, dst
}

// summary returns the steps as text: "volume data copy".
func summary(steps []Step) (lines []string) {
	for _, s := range steps {
		lines = append(lines, fmt.Sprintf("%s %s %s", s.Kind, withoutDigest(s.Name), s.Action))
	}
	return lines
}

func TestPlan(t *testing.T) {
	moved := []string{
		"config page create", "secret password copy", "network back create", "image nginx:1 exists", "image shop/db:1 copy",
		"volume data copy", "service shop_db create", "service shop_web create",
	}
	// change returns the steps of moved, some of them with another action.
	change := func(actions ...string) []string {
		steps := slices.Clone(moved)
		for _, a := range actions {
			object := a[:strings.LastIndexByte(a, ' ')+1]
			i := slices.IndexFunc(steps, func(s string) bool { return strings.HasPrefix(s, object) })
			steps[i] = a
		}
		return steps
	}
	service := func(src *Source, name string) *swarm.ServiceSpec {
		i := slices.IndexFunc(src.Services, func(s swarm.Service) bool { return s.Spec.Name == name })
		return &src.Services[i].Spec
	}
	stop := Options{StopSource: true}
	for _, c := range []struct {
		name  string
		opts  Options
		edit  func(src *Source, dst *Target)
		want  []string
		says  string // in a reason or note
		quiet bool   // there are neither reasons for failures nor notes
	}{
		{name: "everything", opts: stop, want: moved, quiet: true},
		{
			name: "a volume in use", want: change("volume data blocked", "service shop_db blocked"), says: "in use by shop_db.1.x",
		},
		{
			name: "a volume in use by a container", opts: stop, want: change("volume data blocked", "service shop_db blocked"), says: "in use by backup",
			edit: func(src *Source, _ *Target) { src.Users["data"] = append(src.Users["data"], User{Container: "backup"}) },
		},
		{
			name: "a port on the same machine", want: change("volume data blocked", "service shop_db blocked", "service shop_web blocked"), says: "port 8080 is in use",
			edit: func(_ *Source, dst *Target) { dst.Info.Name = "old" },
		},
		{name: "the same machine, after stopping", opts: stop, want: moved, quiet: true, edit: func(_ *Source, dst *Target) { dst.Info.Name = "old" }},
		{
			name: "a service that satld refuses", opts: stop, want: change("volume data skipped", "service shop_db blocked"), says: "no such logger",
			edit: func(_ *Source, dst *Target) { dst.Checks["shop_db"] = Check{Err: "no such logger"} },
		},
		{
			name: "a warning of satld", opts: stop, want: moved, says: "no healthcheck",
			edit: func(_ *Source, dst *Target) { dst.Checks["shop_db"] = Check{Warnings: []string{"no healthcheck"}} },
		},
		{
			name: "other content on satld", opts: stop, want: change("config page differs", "service shop_web blocked"), says: "other content",
			edit: func(_ *Source, dst *Target) {
				dst.Configs = []swarm.Config{{Spec: swarm.ConfigSpec{Annotations: swarm.Annotations{Name: "page"}, Data: []byte("bye")}}}
			},
		},
		{
			name: "a secret that is a template", opts: stop, want: change("secret password blocked", "volume data skipped", "service shop_db blocked"), says: "satl secret create password",
			edit: func(src *Source, _ *Target) { src.Secrets[0].Spec.Templating = &swarm.Driver{Name: "golang"} },
		},
		{name: "without secrets", opts: Options{StopSource: true, Skip: []Kind{Secret}}, want: change("secret password skipped", "volume data skipped", "service shop_db blocked"), says: "needs secret password"},
		{
			name: "another volume on satld", opts: stop, want: change("volume data differs", "service shop_db blocked"), says: "--skip volume",
			edit: func(_ *Source, dst *Target) { dst.Volumes = []*volume.Volume{{Name: "data"}} },
		},
		{
			name: "a volume whose service was removed from satld", opts: stop, want: change("volume data differs", "service shop_db blocked"), says: "remove it",
			edit: func(_ *Source, dst *Target) {
				dst.Volumes = []*volume.Volume{{Name: "data", Labels: map[string]string{importedLabel: "node1"}}}
			},
		},
		{
			name: "a volume of an interrupted import", opts: stop, want: moved, quiet: true,
			edit: func(_ *Source, dst *Target) {
				dst.Volumes = []*volume.Volume{{Name: "data", Labels: map[string]string{importedLabel: "node1", pendingLabel: "true"}}}
			},
		},
		{
			name: "SatL", opts: stop, want: change("image shop/db:1 blocked", "volume data blocked", "service shop_db blocked"), says: "tar -C",
			edit: func(src *Source, _ *Target) { src.SatL = true },
		},
		{
			name: "one service", opts: Options{StopSource: true, Names: []string{"shop_web"}},
			want: []string{"config page create", "network back create", "image nginx:1 exists", "service shop_web create"}, quiet: true,
		},
		{name: "all volumes", opts: Options{StopSource: true, AllVolumes: true}, want: append(slices.Clone(moved), "volume other copy"), quiet: true},
		{
			name: "constraints", opts: stop, want: change("volume data skipped", "service shop_db blocked"), says: "no node of satld matches",
			edit: func(src *Source, _ *Target) {
				service(src, "shop_db").TaskTemplate.Placement = &swarm.Placement{Constraints: []string{"node.hostname==old"}}
			},
		},
		{
			name: "a healthcheck of the image", opts: stop, want: moved, says: "HEALTHCHECK",
			edit: func(src *Source, _ *Target) {
				i := src.Images["shop/db:1"]
				i.Config = &dockerspec.DockerOCIImageConfig{DockerOCIImageConfigExt: dockerspec.DockerOCIImageConfigExt{Healthcheck: &container.HealthConfig{Test: []string{"CMD", "ok"}}}}
				src.Images["shop/db:1"] = i
			},
		},
		{
			name: "a job", opts: stop, want: change("volume data skipped", "service shop_db skipped"),
			edit: func(src *Source, _ *Target) {
				service(src, "shop_db").Mode = swarm.ServiceMode{ReplicatedJob: &swarm.ReplicatedJob{}}
				src.Users = nil
			},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			src, dst := shop()
			if c.edit != nil {
				c.edit(&src, &dst)
			}
			steps := NewPlan(src, dst, c.opts)
			if got := summary(steps); !slices.Equal(got, c.want) {
				t.Errorf("got steps\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(c.want, "\n"))
			}
			var said []string
			for _, s := range steps {
				if s.Failed() {
					said = append(said, s.Reason)
				}
				said = append(said, s.Notes...)
			}
			if text := strings.Join(said, "\n"); !strings.Contains(text, c.says) || c.quiet && text != "" {
				t.Errorf("the plan says %q, want %q", text, c.says)
			}
		})
	}
}

// After an import, nothing is left to do, and changes on satld are shown.
func TestPlanAgain(t *testing.T) {
	src, dst := shop()
	dst.Configs, dst.Secrets, dst.Networks = src.Configs, src.Secrets, []network.Summary{{ID: "m1", Name: "back", Driver: "overlay", Scope: "swarm"}}
	dst.Volumes = []*volume.Volume{{Name: "data", Labels: map[string]string{importedLabel: "node1"}}}
	dst.Images["shop/db:1"] = src.Images["shop/db:1"]
	for _, s := range src.Services {
		spec := src.portable(s)
		spec.TaskTemplate.Networks[0].Target = "m1"
		if spec.Name == "shop_db" {
			spec.TaskTemplate.ContainerSpec.Image += "@i2" // as satld pins it
		}
		dst.Services = append(dst.Services, swarm.Service{Spec: spec})
	}
	// The source's services were stopped.
	for i := range src.Services {
		spec := &src.Services[i].Spec
		spec.Labels = map[string]string{dockerlabel.Stack: "shop", replicasLabel: fmt.Sprint(*spec.Mode.Replicated.Replicas)}
		spec.Mode.Replicated = &swarm.ReplicatedService{Replicas: new(uint64)}
	}
	for _, s := range NewPlan(src, dst, Options{}) {
		if s.Action != Exists {
			t.Errorf("%s %s after the import: %s (%s), want exists", s.Kind, s.Name, s.Action, s.Reason)
		}
	}
	dst.Services[0].Spec.TaskTemplate.ContainerSpec.Env = []string{"PASSWORD=hidden"}
	steps := NewPlan(src, dst, Options{})
	last := steps[len(steps)-1]
	if last.Action != Differs || !strings.Contains(last.Reason, "Env") || strings.Contains(last.Reason, "hidden") {
		t.Errorf("a changed service: %s (%s), want the name of the setting without its value", last.Action, last.Reason)
	}
}

// An IPv6 subnet is kept, and the next import recognises the network.
func TestNetworkWithIPv6(t *testing.T) {
	with := func(v4, v6 string) network.Summary {
		return network.Summary{Driver: "overlay", EnableIPv6: true, IPAM: network.IPAM{Config: []network.IPAMConfig{{Subnet: v4}, {Subnet: v6, Gateway: "fd00::2"}}}}
	}
	got := networkOptions(with("10.0.3.0/24", "fd00::/64"), []string{"10.0.0.0/8"})
	if c := ipamConfig(got.IPAM); got.EnableIPv6 == nil || len(c) != 1 || c[0].Subnet != "fd00::/64" || c[0].Gateway != "" {
		t.Errorf("got %+v with the subnets %+v", got, c)
	}
	if d := networkDifferences(got, with("10.89.0.0/24", "fd00::/64")); len(d) > 0 {
		t.Errorf("the imported network differs in %v", d)
	}
	if len(networkDifferences(got, with("10.89.0.0/24", "fd00::/80"))) == 0 {
		t.Error("a network with another subnet does not differ")
	}
}

func TestNetworkOptions(t *testing.T) {
	n := network.Summary{Driver: "overlay", IPAM: network.IPAM{Config: []network.IPAMConfig{{Subnet: "172.30.0.0/16"}, {Subnet: "10.0.3.0/24"}}},
		Options: map[string]string{"encrypted": "", "com.docker.network.driver.overlay.vxlanid_list": "4097"}}
	got := networkOptions(n, []string{"10.0.0.0/8"})
	if got.IPAM == nil || len(got.IPAM.Config) != 1 || got.IPAM.Config[0].Subnet != "172.30.0.0/16" {
		t.Errorf("subnets: %+v, want only the one that the user chose", got.IPAM)
	}
	if _, encrypted := got.Options["encrypted"]; !encrypted || len(got.Options) != 1 {
		t.Errorf("options %v, want only encrypted", got.Options)
	}
}

func TestVolumesOf(t *testing.T) {
	spec := swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Mounts: []mount.Mount{
		{Type: mount.TypeVolume, Source: "data-{{.Task.Slot}}"}, {Type: mount.TypeVolume, Source: "a.b"}, {Type: mount.TypeBind, Source: "/etc"}, {Type: mount.TypeVolume},
	}}}}
	if got := volumesOf(spec, []string{"data-1", "data-12", "data-", "xdata-1", "a.b", "a-b", "/etc"}); !slices.Equal(got, []string{"data-1", "data-12", "a.b"}) {
		t.Errorf("got volumes %v", got)
	}
}

func TestCompleteArchive(t *testing.T) {
	file := strings.Repeat("x", 700)
	for _, c := range []struct {
		archive string
		want    error
	}{
		{file + strings.Repeat("\x00", 1024), nil},
		{file + strings.Repeat("\x00", 10240), nil},
		{file + strings.Repeat("\x00", 1023), io.ErrUnexpectedEOF},
		{file, io.ErrUnexpectedEOF},
		{"", io.ErrUnexpectedEOF},
	} {
		for name, r := range map[string]io.Reader{"at once": strings.NewReader(c.archive), "by byte": iotest.OneByteReader(strings.NewReader(c.archive))} {
			if data, err := io.ReadAll(&completeArchive{r: r}); !errors.Is(err, c.want) || string(data) != c.archive {
				t.Errorf("%d bytes, %s: %v, want %v", len(c.archive), name, err, c.want)
			}
		}
	}
}

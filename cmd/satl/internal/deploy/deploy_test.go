// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/compose/loader"
	composetypes "github.com/docker/cli/cli/compose/types"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/registry"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"satld/api/satl"
	"satld/internal/model/volumeapi"
)

// cluster is a daemon in memory, without configs and releases. The ID of an object is its name. It keeps three revisions.
type cluster struct {
	client.APIClient
	networks  []network.Summary
	nodes     []swarm.Node
	volumes   []volumeapi.Volume
	secrets   map[string]swarm.SecretSpec
	revisions map[string][]swarm.ServiceSpec
	versions  map[string]uint64

	digest      string // of each image; "" while the registry is down
	writes      []string
	beforeWrite func() error
}

func newCluster() *cluster {
	return &cluster{secrets: map[string]swarm.SecretSpec{}, revisions: map[string][]swarm.ServiceSpec{}, versions: map[string]uint64{}, digest: "one"}
}

func (c *cluster) write(what string) error {
	if c.beforeWrite != nil {
		if err := c.beforeWrite(); err != nil {
			return err
		}
	}
	c.writes = append(c.writes, what)
	return nil
}

func (*cluster) ClientVersion() string { return "1.51" }

func (c *cluster) NetworkList(context.Context, network.ListOptions) ([]network.Summary, error) {
	return c.networks, nil
}

func (c *cluster) NodeList(context.Context, swarm.NodeListOptions) ([]swarm.Node, error) {
	return c.nodes, nil
}

func (c *cluster) NetworkCreate(_ context.Context, name string, o network.CreateOptions) (r network.CreateResponse, err error) {
	if err := c.write(name); err != nil {
		return r, err
	}
	if len(c.networks) > 0 {
		return r, errdefs.ErrConflict
	}
	c.networks = append(c.networks, network.Summary{Driver: cmp.Or(o.Driver, "overlay"), Name: name})
	return r, nil
}

func (*cluster) ConfigList(context.Context, swarm.ConfigListOptions) ([]swarm.Config, error) {
	return nil, nil
}

func matches(f filters.Args, a swarm.Annotations) bool {
	names := f.Get("name")
	return f.MatchKVList("label", a.Labels) && (len(names) == 0 || slices.ContainsFunc(names, func(n string) bool { return strings.HasPrefix(a.Name, n) }))
}

func (c *cluster) SecretList(_ context.Context, o swarm.SecretListOptions) (list []swarm.Secret, _ error) {
	for name, spec := range c.secrets {
		if spec.Data = nil; matches(o.Filters, spec.Annotations) {
			list = append(list, swarm.Secret{ID: name, Spec: spec})
		}
	}
	return list, nil
}

func (c *cluster) SecretCreate(_ context.Context, spec swarm.SecretSpec) (r swarm.SecretCreateResponse, _ error) {
	if err := c.write(spec.Name); err != nil {
		return r, err
	}
	if _, ok := c.secrets[spec.Name]; ok {
		return r, errdefs.ErrConflict
	}
	if len(spec.Name) > 64 {
		return r, errdefs.ErrInvalidArgument
	}
	c.secrets[spec.Name] = spec
	return swarm.SecretCreateResponse{ID: spec.Name}, nil
}

func (c *cluster) SecretUpdate(_ context.Context, id string, _ swarm.Version, spec swarm.SecretSpec) error {
	if !bytes.Equal(spec.Data, c.secrets[id].Data) {
		return errdefs.ErrInvalidArgument
	}
	c.secrets[id] = spec
	return c.write("labels of " + id)
}

func (c *cluster) SecretRemove(_ context.Context, id string) error {
	if err := c.write("rm " + id); err != nil {
		return err
	}
	delete(c.secrets, id)
	return nil
}

func (c *cluster) service(name string) swarm.Service {
	specs := c.revisions[name]
	return swarm.Service{ID: name, Meta: swarm.Meta{Version: swarm.Version{Index: c.versions[name]}}, Spec: specs[len(specs)-1]}
}

func (c *cluster) ServiceList(_ context.Context, o swarm.ServiceListOptions) (list []swarm.Service, _ error) {
	for name := range c.revisions {
		if s := c.service(name); matches(o.Filters, s.Spec.Annotations) {
			list = append(list, s)
		}
	}
	return list, nil
}

func (c *cluster) ServiceInspectWithRaw(_ context.Context, name string, _ swarm.ServiceInspectOptions) (swarm.Service, []byte, error) {
	return c.service(name), nil, nil
}

func (c *cluster) differs(spec swarm.ServiceSpec) bool {
	if c.versions[spec.Name] == 0 {
		return true
	}
	a, _ := json.Marshal(spec)
	b, _ := json.Marshal(c.service(spec.Name).Spec)
	return !bytes.Equal(a, b)
}

func (c *cluster) store(spec swarm.ServiceSpec) error {
	if err := c.write(spec.Name); err != nil {
		return err
	}
	for _, id := range fileIDs(&spec) {
		if _, ok := c.secrets[id]; !ok {
			return errdefs.ErrInvalidArgument.WithMessage("secret not found: " + id)
		}
	}
	if c.differs(spec) {
		specs := append(c.revisions[spec.Name], spec)
		c.revisions[spec.Name], c.versions[spec.Name] = specs[max(len(specs)-3, 0):], c.versions[spec.Name]+1
	}
	return nil
}

func (c *cluster) DistributionInspect(context.Context, string, string) (registry.DistributionInspect, error) {
	if c.digest == "" {
		return registry.DistributionInspect{}, errors.New("the registry is down")
	}
	return registry.DistributionInspect{Descriptor: ocispec.Descriptor{Digest: digest.FromString(c.digest)}, Platforms: []ocispec.Platform{{OS: "linux"}}}, nil
}

func (*cluster) ImageInspect(context.Context, string, ...client.ImageInspectOption) (image.InspectResponse, error) {
	return image.InspectResponse{}, errdefs.ErrNotFound
}

func (*cluster) ImageList(context.Context, image.ListOptions) ([]image.Summary, error) {
	return []image.Summary{{RepoTags: []string{"shop:1"}}}, nil
}

func (c *cluster) call(_ context.Context, _, path string, in, out any) error {
	switch out := out.(type) {
	case *satl.DeployStarted:
		for _, s := range in.(*satl.StartDeploy).Services {
			if err := c.store(s.Spec); err != nil {
				return err
			}
		}
	case *[]volumeapi.Volume:
		*out = c.volumes
	case *[]string:
		m := in.(*satl.SecretMatch)
		*out = slices.DeleteFunc(m.IDs, func(id string) bool { return !bytes.Equal(c.secrets[id].Data, m.Data) })
	case *satl.Preview:
		if c.differs(*in.(*swarm.ServiceSpec)) {
			*out = satl.Preview{Changes: []string{"the change"}, Restarts: true}
		}
	case *[]satl.Revision:
		for _, spec := range c.revisions[strings.Split(path, "/")[2]] {
			*out = append(*out, satl.Revision{SecretIDs: fileIDs(&spec)})
		}
	}
	return nil
}

const shop = `services:
  api: {image: app, secrets: [pw], deploy: {labels: {satl.start.after: "zjob, elsewhere"}}}
  zjob: {image: app, secrets: [pw], deploy: {mode: replicated-job}}
secrets: {pw: {file: ` + os.DevNull + `}}
`

// plan plans the stack shop, all of whose secrets have the same content.
func (c *cluster) plan(t *testing.T, text, secret string, resolve Resolve) (*Plan, *strings.Builder, error) {
	t.Helper()
	parsed, err := loader.ParseYAML([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	file, err := loader.Load(composetypes.ConfigDetails{ConfigFiles: []composetypes.ConfigFile{{Config: parsed}}})
	if err != nil {
		t.Fatal(err)
	}
	stack, out := Stack{Name: "shop", File: file, Resolve: resolve, Secrets: map[string]string{}}, new(strings.Builder)
	for key := range file.Secrets {
		stack.Secrets["shop_"+key] = secret
	}
	p, err := NewPlan(t.Context(), Daemon{APIClient: c, Call: c.call, Out: out, Err: out}, stack)
	return p, out, err
}

func (c *cluster) deploy(t *testing.T, text, secret string, resolve Resolve) (string, error) {
	t.Helper()
	p, out, err := c.plan(t, text, secret, resolve)
	if err == nil {
		err = p.Prepare(t.Context())
	}
	if err == nil {
		err = p.Announce(t.Context())
	}
	if err == nil {
		_, err = p.Submit(t.Context(), 0)
	}
	if err == nil {
		p.RemoveUnused(t.Context())
	}
	return out.String(), err
}

// rollOut deploys shop, and checks that all its services get the secret.
func (c *cluster) rollOut(t *testing.T, secret string) {
	t.Helper()
	if out, err := c.deploy(t, shop, secret, ResolveAlways); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, name := range []string{"shop_api", "shop_zjob"} {
		r := c.service(name).Spec.TaskTemplate.ContainerSpec.Secrets[0]
		if got := string(c.secrets[r.SecretID].Data); got != secret || r.File.Name != "pw" {
			t.Fatalf("%s has %q in the file %s, want %q", name, got, r.File.Name, secret)
		}
	}
}

func (c *cluster) secretNames() string { return strings.Join(slices.Sorted(maps.Keys(c.secrets)), " ") }

func TestVersionsOfASecret(t *testing.T) {
	c := newCluster()
	for _, step := range []struct{ secret, writes string }{
		{"a", "shop_default shop_pw shop_zjob shop_api"},
		{"a", "shop_zjob shop_api"},
		{"b", "shop_pw.v2 shop_zjob shop_api"},
		{"a", "shop_zjob shop_api"},
		{"c", "shop_pw.v3 shop_zjob shop_api"},
		{"d", "shop_pw.v4 shop_zjob shop_api rm shop_pw.v2"},
		{"e", "shop_pw.v5 shop_zjob shop_api rm shop_pw"},
		{"a", "shop_pw.v6 shop_zjob shop_api rm shop_pw.v3"},
	} {
		c.writes = nil
		if c.rollOut(t, step.secret); strings.Join(c.writes, " ") != step.writes {
			t.Fatalf("%+v: wrote %q", step, c.writes)
		}
	}
}

func TestNamesAndLabelsDoNotDependOnTheContent(t *testing.T) {
	shown := func(secrets ...string) string {
		c := newCluster()
		for _, s := range secrets {
			c.rollOut(t, s)
		}
		return fmt.Sprint(c.secrets["shop_pw"].Annotations, c.secrets["shop_pw.v2"].Annotations, c.secretNames(), c.service("shop_api").Spec.Labels)
	}
	if a, b := shown("1234", "5678"), shown("a longer password", "x"); a != b {
		t.Errorf("%s differs from %s", a, b)
	}
}

func TestVersionsOfOtherServicesStay(t *testing.T) {
	c := newCluster()
	c.rollOut(t, "a")
	other := c.service("shop_api").Spec
	other.Annotations = swarm.Annotations{Name: "other"}
	c.revisions["other"] = []swarm.ServiceSpec{other, {Annotations: other.Annotations}}
	for _, secret := range []string{"b", "c", "d", "e"} {
		c.rollOut(t, secret)
	}
	if got := c.secretNames(); got != "shop_pw shop_pw.v3 shop_pw.v4 shop_pw.v5" {
		t.Errorf("secrets: %s", got)
	}
}

func TestNamesOfVersionsNeverCollide(t *testing.T) {
	long := strings.Repeat("x", 58)
	text := "services: {api: {image: app, secrets: [pw, pw.v2, " + long + "1, " + long + "2]}}\nsecrets:\n"
	for _, key := range []string{"pw", "pw.v2", long + "1", long + "2"} {
		text += "  " + key + ": {file: " + os.DevNull + "}\n"
	}
	c := newCluster()
	for _, secret := range []string{"a", "b", "b"} {
		if out, err := c.deploy(t, text, secret, ResolveNever); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	if len(c.secrets) != 8 || c.versions["shop_api"] != 2 {
		t.Errorf("%d versions of the service; secrets: %s", c.versions["shop_api"], c.secretNames())
	}
}

// Before each write of a first and a later deploy, that deploy ends, or another one runs.
func TestRepeatedDeployCompletes(t *testing.T) {
	for _, earlier := range [][]string{nil, {"a", "b", "c"}} {
		for _, event := range []string{"interruption", "same deploy", "other deploy"} {
			for at, reached := 0, true; reached; at++ {
				c := newCluster()
				for _, secret := range earlier {
					c.rollOut(t, secret)
				}
				writes := 0
				reached = false
				c.beforeWrite = func() error {
					if writes++; writes <= at {
						return nil
					}
					if reached = true; event == "interruption" {
						return context.Canceled
					}
					c.beforeWrite = nil
					c.rollOut(t, map[string]string{"same deploy": "new", "other deploy": "other"}[event])
					return nil
				}
				out, err := c.deploy(t, shop, "new", ResolveAlways)
				if event == "same deploy" && err != nil {
					t.Errorf("the same deploy before write %d: %v\n%s", at, err, out)
				}
				c.beforeWrite = nil
				c.rollOut(t, "new")
				contents := map[string]bool{}
				for _, s := range c.secrets {
					contents[string(s.Data)] = true
				}
				if len(contents) != len(c.secrets) || len(c.secrets) > 3 {
					t.Errorf("%s before write %d leaves the secrets %s", event, at, c.secretNames())
				}
			}
		}
	}
}

func TestDescribeWritesNothing(t *testing.T) {
	c := newCluster()
	for _, want := range []string{
		"Would create network shop_default\nWould create secret shop_pw\nWould create service shop_zjob\nWould create service shop_api\n",
		"Would create secret shop_pw.v2\nWould update service shop_zjob and restart its tasks\n  the change\nWould update service shop_api and restart its tasks\n  the change\n",
	} {
		c.writes = nil
		p, out, err := c.plan(t, shop, want, ResolveAlways)
		if err == nil {
			err = p.Describe(t.Context())
		}
		if err != nil || out.String() != want || len(c.writes) > 0 {
			t.Errorf("%v, wrote %q\n%s", err, c.writes, out)
		}
		c.rollOut(t, want)
	}
}

func TestImages(t *testing.T) {
	c := newCluster()
	for _, step := range []struct {
		tag, registry string
		resolve       Resolve
		digest        string
		version       uint64
	}{
		{"1", "one", ResolveAlways, "one", 1},
		{"1", "", ResolveAlways, "one", 1},
		{"1", "two", ResolveNever, "one", 1},
		{"1", "two", ResolveChanged, "one", 1},
		{"1", "two", ResolveAlways, "two", 2},
		{"10", "three", ResolveChanged, "three", 3},
		{"1", "", ResolveAlways, "", 4},
	} {
		c.digest = step.registry
		out, err := c.deploy(t, "services: {api: {image: 'app:"+step.tag+"'}}", "", step.resolve)
		want := "app:" + step.tag
		if step.digest != "" {
			want += "@" + digest.FromString(step.digest).String()
		}
		got := c.service("shop_api")
		if err != nil || got.Spec.TaskTemplate.ContainerSpec.Image != want || got.Version.Index != step.version || strings.Contains(out, "the registry is down") != (step.registry == "") {
			t.Errorf("%+v: %v, version %d with %s\n%s", step, err, got.Version.Index, got.Spec.TaskTemplate.ContainerSpec.Image, out)
		}
	}
}

func TestEmptyFileIsRefusedFirst(t *testing.T) {
	c := newCluster()
	if _, err := c.deploy(t, shop, "", ResolveAlways); err == nil || !strings.Contains(err.Error(), "secret shop_pw: its file is empty") || len(c.writes) > 0 {
		t.Errorf("%v, wrote %q", err, c.writes)
	}
}

func TestSecretOfALaterDeployStays(t *testing.T) {
	c := newCluster()
	c.rollOut(t, "a")
	earlier, _, errEarlier := c.plan(t, shop, "a", ResolveAlways)
	later, _, errLater := c.plan(t, shop, "b", ResolveAlways)
	if err := errors.Join(errEarlier, errLater, later.Prepare(t.Context())); err != nil {
		t.Fatal(err)
	}
	earlier.RemoveUnused(t.Context())
	if _, err := later.Submit(t.Context(), 0); err != nil {
		t.Error(err)
	}
}

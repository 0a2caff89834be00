// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/network"

	"satld/cluster"
	"satld/image"
	"satld/internal/host/imageuse"
)

func (c *fakeCluster) AskImageNeeds(_ context.Context, names []string) (imageuse.Needs, error) {
	refs := cluster.ServiceImages(c.store)
	return imageuse.Read(c.store, refs).Only(names), nil
}

func TestPruneKeepsImagesOfServices(t *testing.T) {
	id := func(digit string) string { return "sha256:" + strings.Repeat(digit, 64) }
	all := []image.Image{{ID: id("1")}, {ID: id("2")}, {ID: id("3"), RepoTags: []string{"old:1"}}, {ID: id("4"), Parent: id("2")}}
	var list []image.Image
	find := func(ref string) int {
		return slices.IndexFunc(list, func(img image.Image) bool {
			return strings.HasSuffix(ref, img.ID) || slices.Contains(img.RepoTags, ref) || slices.Contains(img.RepoDigests, ref)
		})
	}
	f := newFixture(t)
	f.images.list = func() []image.Image { return slices.Clone(list) }
	f.images.get = func(ref string) (image.Image, error) {
		if i := find(ref); i >= 0 {
			return list[i], nil
		}
		return image.Image{}, noImage(ref)
	}
	f.images.remove = func(_ context.Context, ref string, _ bool) (untagged, deleted []string, err error) {
		i := find(ref)
		list = slices.Delete(list, i, i+1)
		return nil, []string{ref}, nil
	}
	spec := func(name, ref string) string {
		return fmt.Sprintf(`{"Name":%q,"Mode":{"Replicated":{"Replicas":0}},"TaskTemplate":{"ContainerSpec":{"Image":%q}}}`, name, ref)
	}
	f.create(t, spec("unpinned", "old:1"))
	web, _ := f.create(t, spec("web", "shop:1@"+id("1")))
	f.must(t, 200, "POST", fmt.Sprintf("/services/web/update?version=%d", f.service(t, web).Version.Index), spec("web", "shop:1@"+id("2")))

	prune := "/images/prune?filters=" + url.QueryEscape(`{"dangling":["false"]}`)
	check := func(what, method, path, want string) {
		t.Helper()
		list = slices.Clone(all)
		f.must(t, 200, method, path, "")
		left := ""
		for _, img := range list {
			left += img.ID[len(img.ID)-1:]
		}
		if left != want {
			t.Errorf("%s: images %s are left, want %s", what, left, want)
		}
	}
	down := func(context.Context) error { return errors.New("no leader") }
	ready, loaded := f.cluster.ready, f.cluster.loaded
	f.cluster.ready, f.cluster.loaded = down, down
	check("nothing known", "POST", prune, "1234")
	check("removal, nothing known", "DELETE", "/images/"+id("4"), "123")
	f.cluster.loaded = loaded
	check("manager without a leader", "POST", prune, "123")
	f.cluster.ready = ready
	check("removal of a child", "DELETE", "/images/"+id("4"), "123")
	check("manager", "POST", prune, "123")
	f.cluster.worker = true
	check("worker", "POST", prune, "123")
	f.cluster.ready = down
	all[3].RepoDigests = []string{"shop@" + id("4")}
	check("worker without a leader, copy from another node", "POST", prune, "1234")
	all[0].RepoDigests, all[3].RepoDigests = []string{"shop@" + id("8")}, []string{"shop@" + id("9")}
	check("worker without a leader, pulled images", "POST", prune, "123")
}

// `system prune` ends at its first error, and networks come before images.
func TestNetworksDoNotEndSystemPrune(t *testing.T) {
	down := func(context.Context) error { return errors.New("no leader") }
	for name, change := range map[string]func(*fakeCluster){
		"worker":                   func(c *fakeCluster) { c.worker = true },
		"manager without a leader": func(c *fakeCluster) { c.ready = down },
		"worker without a leader":  func(c *fakeCluster) { c.worker, c.ready = true, down },
	} {
		f := newFixture(t)
		f.must(t, 201, "POST", "/networks/create", `{"Name":"unused"}`)
		change(f.cluster)
		if report := into[network.PruneReport](t, f.must(t, 200, "POST", "/networks/prune", "")); len(report.NetworksDeleted) > 0 {
			t.Errorf("%s: removed %v", name, report.NetworksDeleted)
		}
		f.refused(t, 400, "invalid filter 'x'", "POST", `/networks/prune?filters={"x":["y"]}`, "")
	}
}

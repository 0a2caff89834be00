// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/facts"
	"satld/internal/model/volumeapi"
)

func withVolume(declaration string) string {
	return "services: {db: {image: app, volumes: ['data:/data']}}\nvolumes: {data: {" + declaration + "}}"
}

func TestExternalVolumes(t *testing.T) {
	down := swarm.Node{Description: swarm.NodeDescription{Hostname: "n2"}, Status: swarm.NodeStatus{State: swarm.NodeStateDown}}
	for _, c := range []struct {
		name, refusal string
		nodes         []swarm.Node
	}{
		{name: "pgdata"},
		{name: "far", nodes: []swarm.Node{down}},
		{name: "slot-{{.Task.Slot}}"},
		{name: "pgdaat", refusal: "volumes.data: no node has the external volume pgdaat\nDid you mean pgdata? "},
		{name: "uploads", refusal: "Did you mean my_blog_uploads? "},
		{name: "shop_pgdata", refusal: "Did you mean pgdata? "},
		{name: "other", refusal: "other\nTo begin with an empty volume, remove 'external: true', or run `satl volume create other`."},
		{name: "solt-{{.Task.Slot}}", refusal: "no node has"},
		{name: "other", nodes: []swarm.Node{down}, refusal: "no node that answers has the external volume other, and n2 cannot be asked"},
	} {
		cluster := newCluster()
		cluster.nodes = c.nodes
		cluster.volumes = []volumeapi.Volume{{Name: "pgdata"}, {Name: "my_blog_uploads"}, {Name: "slot-1"}, {Name: "far", Problem: "node n2 is down"}}
		_, err := cluster.deploy(t, withVolume("external: true, name: '"+c.name+"'"), "", ResolveAlways)
		if (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) || err != nil && len(cluster.writes) > 0 {
			t.Errorf("%s: %v, after the writes %q", c.name, err, cluster.writes)
		}
	}
}

func TestExternalVolumesAreRecorded(t *testing.T) {
	const file = `services: {db: {image: app, volumes: ['own:/a', 'lent:/b', 'slot:/c']}, web: {image: app, volumes: ['own:/a']}}
volumes: {own: {}, lent: {external: true}, slot: {external: true, name: 'pg-{{.Task.Slot}}'}}`
	c := newCluster()
	c.volumes = []volumeapi.Volume{{Name: "lent"}, {Name: "pg-1"}}
	if _, err := c.deploy(t, file, "", ResolveAlways); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"shop_db": "external-lent,external-pg-%7B%7B.Task.Slot%7D%7D", "shop_web": ""} {
		if got := c.service(name).Spec.Labels[facts.Label]; got != want {
			t.Errorf("%s has the facts %q, want %q", name, got, want)
		}
	}
}

func TestAwaitedVolumeDoesNotExist(t *testing.T) {
	c := newCluster()
	c.volumes = []volumeapi.Volume{{Name: "data", Waiting: []volumeapi.VolumeWaiter{{Name: "blog_db.1"}}}}
	if _, err := c.deploy(t, withVolume("external: true"), "", ResolveAlways); !strings.Contains(fmt.Sprint(err), "no node has") {
		t.Errorf("got %v", err)
	}
}

func TestExternalVolumeOfAStoppedService(t *testing.T) {
	c, file := newCluster(), withVolume("external: true")
	c.volumes = []volumeapi.Volume{{Name: "data"}}
	if _, err := c.deploy(t, strings.Replace(file, "image:", "deploy: {replicas: 0}, image:", 1), "", ResolveAlways); err != nil {
		t.Fatal(err)
	}
	c.volumes = nil
	if _, err := c.deploy(t, file, "", ResolveAlways); !strings.Contains(fmt.Sprint(err), "no node has") {
		t.Errorf("after the removal of the volume: %v", err)
	}
}

func TestChangedVolumeOptions(t *testing.T) {
	const nfs, notDeployed = "type: nfs, device: ':/a', o: 'password=old'", "-"
	onServer := options{"type": "nfs", "device": ":/a", "o": "password=old"}
	for name, c := range map[string]struct {
		before, now      string
		has              options
		refusal, warning string
	}{
		"unchanged":           {before: nfs, now: nfs, has: onServer},
		"after down":          {before: notDeployed, now: nfs, has: onServer},
		"resized by hand":     {before: "size: 1g", now: "size: 1g", has: options{"size": "2g"}},
		"the file follows":    {before: "size: 1g", now: "size: 2048m", has: options{"size": "2g"}},
		"limit lifted":        {before: "size: 1g", has: options{"size": "0"}},
		"created by hand":     {before: notDeployed, has: onServer},
		"owner left out":      {before: "owner: '7'", has: options{"owner": "7"}},
		"restored":            {before: notDeployed, now: "owner: '7'", warning: "owner has no effect"},
		"size":                {before: "size: 1g", now: "size: 2g", has: options{"size": "1g"}, refusal: "`satl volume update --node n1 --opt size=2g shop_data`"},
		"size after down":     {before: notDeployed, now: "size: 2g", refusal: "(size is not set)"},
		"size left out":       {before: "size: 1g", has: options{"size": "1g"}, refusal: "--opt size=0 "},
		"mode":                {now: "mode: '0700'", refusal: "run chmod"},
		"moved to a server":   {now: nfs, refusal: "'name: shop_data-2'"},
		"moved from a server": {before: nfs, has: onServer, refusal: "(device is :/a; o differs)"},
	} {
		cluster := newCluster()
		if c.before != notDeployed {
			if _, err := cluster.deploy(t, withVolume("driver_opts: {"+c.before+"}"), "", ResolveAlways); err != nil {
				t.Fatal(err)
			}
		}
		cluster.volumes, cluster.writes = []volumeapi.Volume{{Name: "shop_data", Node: "n1", Storage: "zfs", Options: c.has}}, nil
		out, err := cluster.deploy(t, withVolume("driver_opts: {"+c.now+"}"), "", ResolveAlways)
		if (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) || err != nil && len(cluster.writes) > 0 {
			t.Errorf("%s: %v, after the writes %q", name, err, cluster.writes)
		}
		if strings.Contains(out, "WARNING") != (c.warning != "") || !strings.Contains(out, c.warning) {
			t.Errorf("%s: %s", name, out)
		}
	}
}

func TestVolumeThatCannotBeCompared(t *testing.T) {
	c := newCluster()
	c.volumes = []volumeapi.Volume{{Name: "shop_data", Node: "n2", Problem: "node n2 is down"}}
	if out, err := c.deploy(t, withVolume("driver_opts: {size: 1g}"), "", ResolveAlways); err != nil || !strings.Contains(out, "node n2 is down") {
		t.Errorf("%v: %s", err, out)
	}
}

func TestChangedVolumeLabels(t *testing.T) {
	c := newCluster()
	for _, step := range []struct{ labels, flags string }{
		{"a: b, satl.volume.snapshots: 'daily:1'", ""},
		{"a: b, satl.volume.snapshots: 'daily:2'", ""},
		{"a: c", "--label-add a=c --label-rm satl.volume.snapshots shop_data"},
	} {
		out, err := c.deploy(t, withVolume("labels: {"+step.labels+"}"), "", ResolveAlways)
		if err != nil || strings.Contains(out, "WARNING") != (step.flags != "") || !strings.Contains(out, step.flags) {
			t.Errorf("%s: %v: %s", step.labels, err, out)
		}
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package traits

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/policy"
	"satld/internal/model/replica"
	"satld/internal/model/taskopts"
	"satld/internal/model/volumeapi"
)

func bind(source string) []api.Mount {
	return []api.Mount{{Type: api.MountTypeBind, Source: source, Target: "/data"}}
}

func volume(name, subpath, device string) []api.Mount {
	options := &api.Mount_VolumeOptions{Subpath: subpath, DriverConfig: &api.Driver{Options: map[string]string{"device": device}}}
	return []api.Mount{{Type: api.MountTypeVolume, Source: name, Target: "/data", VolumeOptions: options}}
}

func readOnly(mounts []api.Mount) []api.Mount {
	mounts[0].ReadOnly = true
	return mounts
}

func TestDescribe(t *testing.T) {
	changed := Seen{Unnamed: replica.Volumes{"/data": "0123"}}
	for name, c := range map[string]struct {
		spec          Spec
		seen          Seen
		overlap       Overlap
		pinned, roams bool
	}{
		"nothing":            {},
		"volume":             {spec: Spec{Mounts: volume("data", "", "")}, overlap: Never, pinned: true},
		"read-only volume":   {spec: Spec{Mounts: readOnly(volume("data", "", ""))}, pinned: true},
		"file server":        {spec: Spec{Mounts: volume("data", "", ":/export")}, overlap: Never, roams: true},
		"unchanged volume":   {spec: Spec{Mounts: volume("", "", "")}},
		"changed volume":     {spec: Spec{Mounts: volume("", "", "")}, seen: changed, overlap: Never, pinned: true},
		"that of an image":   {seen: changed, overlap: Never, pinned: true},
		"covered since":      {spec: Spec{Mounts: readOnly(bind("/srv"))}, seen: changed},
		"writable path":      {spec: Spec{Mounts: bind("/srv/web.conf")}, overlap: OnOtherNodes},
		"path with data":     {spec: Spec{Mounts: bind("/srv/data/")}, seen: Seen{Home: "/srv/data"}, overlap: Never, pinned: true},
		"template with data": {spec: Spec{Mounts: bind("/srv/{{.Task.Slot}}")}, seen: Seen{Home: "/srv/2"}, overlap: Never, pinned: true},
		"path of one task":   {spec: Spec{Mounts: bind("/srv/{{.Task.ID}}")}},
		"logs":               {spec: Spec{Mounts: bind("/srv/logs"), Labels: map[string]string{LabelBindPlacement: "any"}}},
		"socket":             {spec: Spec{Mounts: bind("/var/run/docker.sock")}},
		"host port":          {spec: Spec{HostPort: 80}, overlap: Never},
		"host network":       {seen: Seen{HostNetwork: true}, overlap: OnOtherNodes},
		"device":             {spec: Spec{ContainerLabels: map[string]string{taskopts.Label: `{"devices":[{}]}`}}, overlap: OnOtherNodes},
		"limit":              {spec: Spec{PerNode: 1}, overlap: OnOtherNodes},
	} {
		d := Describe(c.spec, c.seen)
		if d.Overlap != c.overlap || d.Pinned() != c.pinned || d.Roams() != c.roams {
			t.Errorf("%s: overlap %d, pinned %t, roams %t", name, d.Overlap, d.Pinned(), d.Roams())
		}
		if hasReason := len(d.Holds) > 0; hasReason != (c.overlap != Freely) {
			t.Errorf("%s: the reasons are %v", name, d.Holds)
		}
	}
}

func TestWhichUnnamedVolumesAreKept(t *testing.T) {
	compose := replica.NewID().Put(nil)
	preset := map[string]string{policy.LabelDerived: policy.UpdateOrder.String()}
	for name, c := range map[string]struct {
		spec   Spec
		target string // of the image's volume
		kept   bool
	}{
		"plain service":            {Spec{StartFirst: new(false)}, "/data", true},
		"global service":           {Spec{StartFirst: new(false), Global: true, Several: true}, "/data", true},
		"the preset's start-first": {Spec{StartFirst: new(true), Labels: preset}, "/data", true},
		"the user's start-first":   {Spec{StartFirst: new(true)}, "/data", false},
		"canaries":                 {Spec{StartFirst: new(false), Labels: map[string]string{LabelCanaries: "1"}}, "/data", false},
		"job":                      {Spec{JobMode: true}, "/data", false},
		"temporary files":          {Spec{}, "/tmp/", false},
		"cache":                    {Spec{}, "/var/cache/nginx", false},
		"below /tmp":               {Spec{}, "/tmp/kafka-logs", true},
		"/tmp in a project":        {Spec{Labels: compose}, "/tmp", true},
		"file server":              {Spec{Mounts: volume("", "", ":/export")}, "/data", false},
	} {
		if kept := DescribeStarted(c.spec, Seen{ImageVolumes: []string{c.target}}).Has(WritesUnnamed); kept != c.kept {
			t.Errorf("%s: kept is %t", name, kept)
		}
	}
}

func TestString(t *testing.T) {
	filled := func(name string) map[string]string { return map[string]string{policy.LabelDerived: name} }
	for _, c := range []struct {
		spec Spec
		seen Seen
		want string
	}{
		{spec: Spec{StartFirst: new(false)}, want: "updates interrupt it, because its update order is stop-first"},
		{spec: Spec{JobMode: true}, want: "it runs to its end, because it is a job"},
		{spec: Spec{Restart: &api.RestartPolicy{Condition: api.RestartOnNone}}, want: "it runs once, because it is never restarted"},
		{spec: Spec{HostPort: 53}, want: "two of its tasks would conflict, because it has port 53 of its node"},
		{
			spec: Spec{StartFirst: new(false), Mounts: bind("/web.conf"), Labels: filled(policy.Recovery.String())},
			want: "updates interrupt it, because /web.conf is writable (if it only reads there, :ro allows updates without a stop); a new task gets 15m to start",
		},
		{
			spec: Spec{StartFirst: new(true), Labels: filled(policy.UpdateOrder.String())}, seen: Seen{Unnamed: replica.Volumes{"/db": "0123"}},
			want: "updates interrupt it, because it keeps the unnamed volume at /db; it stays on the node with the unnamed volume at /db",
		},
		{
			spec: Spec{StartFirst: new(true), Several: true, Mounts: volume("up", "", ""), Labels: map[string]string{volumeapi.LabelShared: "true"}},
			want: "updates start the new task first, as configured, so two tasks can write to volume up; its replicas share volume up on one node",
		},
	} {
		if got := Describe(c.spec, c.seen).String(); got != c.want {
			t.Errorf("got  %s\nwant %s", got, c.want)
		}
	}
}

func TestTakesFrom(t *testing.T) {
	data := Spec{Mounts: volume("data", "", "")}
	for name, c := range map[string]struct {
		next, other, before Spec
		want                bool
	}{
		"renamed":            {next: data, other: data, want: true},
		"has always shared":  {next: data, other: data, before: data},
		"reader":             {next: Spec{Mounts: readOnly(volume("data", "", ""))}, other: data},
		"job":                {next: Spec{Mounts: data.Mounts, JobMode: true}, other: data},
		"chosen start-first": {next: Spec{Mounts: data.Mounts, StartFirst: new(true)}, other: data},
		"subpath":            {next: Spec{Mounts: volume("data", "a", "")}, other: data, want: true},
		"two subpaths":       {next: Spec{Mounts: volume("data", "a", "")}, other: Spec{Mounts: volume("data", "b", "")}},
		"parent":             {next: Spec{Mounts: bind("/srv")}, other: Spec{Mounts: bind("/srv/db/")}, want: true},
		"similar name":       {next: Spec{Mounts: bind("/srv/db2")}, other: Spec{Mounts: bind("/srv/db")}},
		"volume of a path":   {next: Spec{Mounts: volume("data", "", "/srv/db")}, other: Spec{Mounts: bind("/srv/db")}, want: true},
	} {
		taken := Describe(c.next, Seen{}).TakesFrom(Describe(c.other, Seen{}), Describe(c.before, Seen{}))
		if len(taken) > 0 != c.want {
			t.Errorf("%s: takes %v", name, taken)
		}
	}
}

func TestSystem(t *testing.T) {
	for source, want := range map[string]bool{"/": true, "/var/run/docker.sock": true, "/etc/localtime": true, "/runner": false, "/run/media/disk": false} {
		if System(source) != want {
			t.Errorf("System(%q) is not %v", source, want)
		}
	}
}

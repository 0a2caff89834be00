// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/moby/buildkit/client"

	engine "satld/api"
	"satld/build"
	"satld/build/request"
)

type fakeBuilder struct {
	cache  []*client.UsageInfo
	pruned build.Prune
	build  func(o request.Options, out io.Writer) (string, error) // nil builds an image without output
}

func (*fakeBuilder) Ready() error                                          { return nil }
func (*fakeBuilder) ServeGRPC(conn net.Conn)                               { conn.Close() }
func (*fakeBuilder) ServeSession(http.ResponseWriter, *http.Request) error { return nil }

func (b *fakeBuilder) Build(_ context.Context, _ io.ReadCloser, o request.Options, out io.Writer) (string, error) {
	if b.build != nil {
		return b.build(o, out)
	}
	return "sha256:" + strings.Repeat("1", 64), nil
}

// BuildInSession returns the archive as the ID.
func (*fakeBuilder) BuildInSession(_ context.Context, _ string, archive io.ReadCloser, _ request.Options, _ []build.Output, _ func([]byte) error) (string, error) {
	id, err := io.ReadAll(archive)
	return string(id), err
}

func (b *fakeBuilder) Usage(context.Context) ([]*client.UsageInfo, error) { return b.cache, nil }

func (b *fakeBuilder) Prune(_ context.Context, p build.Prune) (deleted []client.UsageInfo, err error) {
	b.pruned = p
	for _, u := range b.cache {
		deleted = append(deleted, *u)
	}
	return deleted, nil
}

func TestBuildCache(t *testing.T) {
	b := &fakeBuilder{cache: []*client.UsageInfo{
		{ID: "one", Size: 5, Description: "RUN x", RecordType: client.UsageRecordTypeRegular}, {ID: "two", Size: 7},
	}}
	f := newFixture(t, func(c *engine.Config) { c.Builder = b })
	if body := f.must(t, 200, "GET", "/v1.44/system/df?type=build-cache", ""); !strings.Contains(body, `"Description":"RUN x"`) || !strings.Contains(body, `"Size":7`) {
		t.Errorf("build cache: %s", body)
	}
	body := f.must(t, 200, "POST", `/build/prune?all=1&keep-storage=9&filters={"until":["24h"],"type":["regular"]}`, "")
	if strings.TrimSpace(body) != `{"CachesDeleted":["one","two"],"SpaceReclaimed":12}` {
		t.Errorf("prune: %s", body)
	}
	if p := b.pruned; !p.All || p.Keep != 9 || p.Unused != 24*time.Hour || len(p.Filters) != 1 || p.Filters[0] != "type==regular" {
		t.Errorf("prune options %+v", p)
	}
	f.refused(t, 400, "invalid filter", "POST", `/build/prune?filters={"until":["x"]}`, "")
}

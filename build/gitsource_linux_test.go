// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"errors"
	"io"
	"net/http/cgi" //nolint:gosec // serves the test's own repository
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moby/buildkit/client"

	"satld/build/request"
)

func TestGitStaysInItsCheckout(t *testing.T) {
	git, err := exec.LookPath("git")
	if err != nil {
		t.Skip("SKIPPED: needs git")
	}
	images, b := openBuilder(t, t.TempDir(), Config{Networks: noNetworks{}})
	defer closeBuilder(t, images, b)
	repos, host := t.TempDir(), t.TempDir()
	up := strings.Repeat("../", 20) + host[1:]
	setup := exec.Command("sh", "-ec", `
		git init -q -b main work; cd work; mkdir -p app/sub "$HOST/sub"
		for d in . app app/sub "$HOST" "$HOST/sub"; do printf 'FROM scratch\nCOPY file /\n' >"$d/Dockerfile"; printf %s "$d" >"$d/file"; done
		ln -s app inside; ln -s "$HOST" absolute; ln -s "$UP" relative; ln -s absolute chain
		git config user.name test; git config user.email test@example.com; git add .; git commit -qm first
		git clone -q --bare . ../repo.git; git commit -qm uncached --allow-empty; git clone -q --bare . ../hyphen.git; cd ../hyphen.git
		git update-ref refs/heads/-q main; git symbolic-ref HEAD refs/heads/-q`)
	setup.Dir, setup.Env = repos, []string{"PATH=" + os.Getenv("PATH"), "HOST=" + host, "UP=" + up}
	if out, err := setup.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	server := httptest.NewServer(&cgi.Handler{Path: git, Args: []string{"http-backend"}, Env: []string{"GIT_PROJECT_ROOT=" + repos, "GIT_HTTP_EXPORT_ALL=1"}})
	defer server.Close()

	// build returns /file of the result.
	build := func(archive io.ReadCloser, o request.Options, named string) ([]byte, error) {
		c, attrs, done, err := b.begin(t.Context(), archive, o)
		if err != nil {
			return nil, err
		}
		attrs["context:named"] = named
		out := t.TempDir()
		_, err = c.Solve(t.Context(), nil, client.SolveOpt{
			Frontend: "dockerfile.v0", FrontendAttrs: attrs, Internal: skipHistory, Exports: []client.ExportEntry{{Type: client.ExporterLocal, OutputDir: out}},
		}, nil)
		if err := errors.Join(err, done()); err != nil {
			return nil, err
		}
		return os.ReadFile(filepath.Clean(out + "/file"))
	}
	for _, c := range []struct{ url, file, problem string }{
		{url: "repo.git", file: "."},
		{url: "repo.git#:app", file: "app"},
		{url: "repo.git#main:/app/sub/", file: "app/sub"},
		{url: "repo.git#main:inside", file: "app"},
		{url: "repo.git#main:absolute", problem: "escapes"},
		{url: "repo.git#main:absolute/sub", problem: "escapes"},
		{url: "repo.git#main:relative", problem: "escapes"},
		{url: "repo.git?ref=main&subdir=chain", problem: "escapes"},
		{url: "repo.git#main:" + up, problem: "no such file"}, // .. ends at the top of the checkout,
		{url: "repo.git#main:file", problem: "not a directory"},
		{url: "repo.git#-q", problem: "invalid git ref"},
		{url: "hyphen.git", problem: "invalid git ref"},
	} {
		url := server.URL + "/" + c.url
		for _, step := range []string{"", "ADD " + url + " /", "COPY --from=named / /"} {
			archive, o := contextOf(t, "FROM scratch\n"+step), request.Options{}
			if step == "" {
				archive, o.Remote = nil, url
			}
			file, err := build(archive, o, url)
			if string(file) != c.file || err != nil && !strings.Contains(err.Error(), c.problem) {
				t.Errorf("%s, step %q: got %q, %v; want %q, %s", c.url, step, file, err, c.file, c.problem)
			}
		}
	}
	if _, err := os.Stat(host + "/sub/file"); err != nil {
		t.Errorf("the host's files were moved: %v", err)
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/registry"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// Each mistake in a Dockerfile gets its cause, and the steps that name a change cure it.
func TestBuildMistakes(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	dir := t.TempDir()
	write := func(name, text string) {
		name = filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		harness.WriteFile(t, name, text)
	}
	for _, name := range []string{"shared/x.py", "web/requirements.txt", "web/src/main.py", "web/conf/a.env", "web/conf/kept.env"} {
		write(name, "")
	}
	const ignored = "# secrets\nconf\n!conf/kept.env\n"
	write("web/.dockerignore", ignored)
	build := func(keys, dockerfile string) (string, int) {
		write("compose.yaml", "services:\n  web:\n    build: "+keys+"\n")
		write("web/Dockerfile", dockerfile+"\n")
		return d.Satl("compose", "-p", "shop", "-f", filepath.Join(dir, "compose.yaml"), "build")
	}
	empty := httptest.NewServer(registry.New())
	defer empty.Close()
	missing, private := strings.TrimPrefix(empty.URL, "http://")+"/base:1", testutil.PrivateRegistry(t)+"/base:1"
	if out, code := d.Satl("tag", "app:1", "127.0.0.1:1/base:1"); code != 0 {
		t.Fatal(out)
	}

	const from = "FROM app:1\n"
	for dockerfile, want := range map[string][]string{
		from + "COPY ../shared/x.py /":                              {"Dockerfile:2: ../shared/x.py is outside"},
		from + "COPY ../shared/*.py /":                              {"../shared is outside"},
		from + "COPY conf/a.env /":                                  {"excluded from the build by line 2 of .dockerignore: conf", "!conf/a.env"},
		from + "COPY requirement.txt /":                             {"Did you mean requirements.txt?"},
		from + "ADD \\\n scr/Main.py /":                             {"Did you mean src/main.py?"},
		from + "COPY nothing /":                                     {"nothing is not in the build context"},
		from + "COPY src /src # the code":                           {"Move the comment"},
		from + "COPY src":                                           {"Dockerfile:2: COPY requires"},
		from + "COPY --from=app:1 /none /":                          {"app:1 has no /none"},
		from + "WORKDIRECTORY /app":                                 {"Dockerfile:2: unknown instruction"},
		from + "WORKDIR /srv\nCOPY src/main.py . # the application": {"Move the comment"},
		from + "RUN exit 3":                                         {"exit code: 3", "output above"},
		from + "RUN true\n && true":                                 {"unknown instruction: &&"},
		from + `RUN ["none"]`:                                       {`no program "none"`},
		from + "USER bob\nRUN true":                                 {"no user bob"},
		from + "ENV A=b c":                                          {"in quotes"},
		from + `ENV A="b`:                                           {"Dockerfile:2: ", "matching double-quote"},
		"RUN true":                                                  {"does not begin with FROM"},
		"# nothing":                                                 {"no instructions"},
		"FROM App:1":                                                {"Dockerfile:1: ", "lowercase"},
		"FROM ${BASE}":                                              {"before the first FROM"},
		"FROM 127.0.0.1:1/base":                                     {"cannot be reached (connection refused)", "Did you mean 127.0.0.1:1/base:1,"},
		"FROM " + missing:                                           {"does not have it\n"},
		"FROM " + private:                                           {"wants a login", "satl login"},
	} {
		out, code := build("web", dockerfile)
		for _, w := range want {
			if code != 1 || !strings.Contains(out, w) || strings.Contains(out, "failed to solve") {
				t.Errorf("%q: exit code %d, want 1 and %q in\n%s", dockerfile, code, w, out)
			}
		}
	}
	if out, _ := build("{context: web, target: prod}", "FROM app:1 AS base\nFROM base as production"); !strings.Contains(out, "stages: base, production. Give the key target") {
		t.Errorf("an unknown target:\n%s", out)
	}
	if out, _ := d.Satl("build", "--target", "prod", filepath.Join(dir, "web")); !strings.Contains(out, "Give --target") {
		t.Errorf("an unknown --target:\n%s", out)
	}

	if out, code := build(`{context: ".", dockerfile: "web/Dockerfile"}`, from+"COPY shared/x.py web/requirements.txt /"); code != 0 {
		t.Errorf("with the context moved up:\n%s", out)
	}
	write("web/.dockerignore", ignored+"!conf/a.env\n")
	if out, code := build("web", from+"COPY conf/a.env /"); code != 0 {
		t.Errorf("with an exception in .dockerignore:\n%s", out)
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"satld/internal/model/dockerlabel"
	"satld/internal/model/refusal"
	"satld/internal/model/remedy"
)

const (
	base     = "compose.yaml"
	override = "compose.override.yaml"
	// web begins a file. In the cases, #! marks the line that a message must name.
	web = "services:\n  web:\n    image: app\n"
)

var anyLine = regexp.MustCompile(`\.ya?ml:\d+`)

// checkLine checks that a message has some words and the marked line, or no line if none is marked.
func checkLine(t *testing.T, dir files, message, words string) {
	t.Helper()
	want := ""
	for name, text := range dir {
		if before, _, marked := strings.Cut(text, "#!"); marked {
			want = fmt.Sprintf("%s:%d: ", name, strings.Count(before, "\n")+1)
		}
	}
	hasLine := strings.Contains(message, want) && (want != "" || !anyLine.MatchString(message))
	if !hasLine || !strings.Contains(message, words) {
		t.Errorf("%q:\ngot  %s\nwant %s...%s", dir, message, want, words)
	}
}

func TestLinesOfSyntaxErrors(t *testing.T) {
	for text, words := range map[string]string{
		web + "\tuser: a #!\n":                                      "has a tab",
		web + "    ports:\n\t- 80:80 #!\n":                          "has a tab",
		"services:\n\tweb: #!\n":                                    "has a tab",
		web + "   user: a #!\n":                                     "with 4 spaces instead of 3",
		web + "     user: a #!\n":                                   "with 4 spaces instead of 5",
		web + "    dns:\n      - a\n     - b #!\n":                  "with 6 spaces instead of 5",
		web + "  dns: #!\n      - a\n    user: a\n":                 "with 4 spaces instead of 2",
		web + "  user: a #!\n    init: true\n":                      "with 4 spaces instead of 2",
		web + "   user: a #!\n   init: true\n":                      "does not line up",
		web + "    user #!\n    init: true\n":                       "neither a key nor an item",
		"services:\n  web #!\n\n    image: a\n":                     "neither a key nor an item",
		"name: a\n" + web + "  user: a #!\n    init: true\n":        "with 4 spaces instead of 2",
		web + "    user:\u00a0a #!\n    init: true\n":               "no-break space",
		"services:\n  web:\n    image:\u00a0a #!\n    init: true\n": "no-break space",
		web + "    user: \x01 #!\n":                                 "control characters",
		web + "<<<<<<< HEAD #!\n    user: a\n=======\n>>>>>>> b\n":  "a merge conflict begins",
		web + "    user:a #!\n":                                     "neither a key nor an item",
		web + "    command: echo a: b #!\n":                         "put the value in quotes",
		web + "    command: \"a\" b #!\n":                           "put the whole value in quotes",
		web + "    user: @a #!\n":                                   `cannot begin with "@"`,
		web + "    user: \"a #!\n    init: true\n":                  "never closed",
		web + "    user: \"a #!\n    dns: \"b\"\n":                  "never closed",
		web + "    dns: [a #!\n    init: true\n":                    "never closed",
		web + "    user: \"a\\q\" #!\n":                             "backslash",
		web + "    <<: *common #!\n":                                "unknown anchor 'common'",
		web + "    user: a\n    image: b #!\n":                      "image is already defined at line 3",
		"x-a: {80: a}\n\n\n" + web + "    image: b #!":              "image is already defined at line 6",
	} {
		for _, end := range []string{"\n", "\r\n"} {
			dir := files{base: strings.ReplaceAll(text, "\n", end)}
			_, _, err := load(t, Options{}, dir)
			checkLine(t, dir, fmt.Sprint(err), words)
			_, err = StackOptions{}.Load(t.Context(), nil)
			checkLine(t, dir, fmt.Sprint(err), words)
		}
	}
}

func TestLinesOfLoadErrors(t *testing.T) {
	const extendsB = "services:\n  web:\n    extends: {file: b.yml, service: b}\n"
	for _, c := range []struct {
		dir   files
		words string
	}{
		{files{base: web + "    prots: [] #!\n"}, "services.web.prots is no key of Compose: did you mean ports?"},
		{files{base: web + "    replicas: 2 #!\n"}, "it belongs under deploy"},
		{files{base: web + "    deploy:\n      replica: 2 #!\n"}, "did you mean replicas?"},
		{files{base: web + "    deploy:\n      ports: [] #!\n"}, "directly under a service"},
		{files{base: web + "  ports: #!\n    - 80:80\n"}, "ports is read as the name of a service"},
		{files{base: web + "  environment: #!\n    A: b\n"}, "environment is read as the name of a service"},
		{files{base: web + "db: #!\n  image: db\n"}, "indent it under services"},
		{files{base: web + "    environment: #!\n    user: a\n"}, "indent the lines that belong to it"},
		{files{base: web + "\u00a0   user: a #!\n"}, "no-break space"},
		{files{base: web + "    environment:\n      - A: b #!\n"}, "without the dash"},
		{files{base: web + "volume: {} #!\n"}, "did you mean volumes?"},
		{files{base: web + "    ports: 80 #!\n"}, "services.web.ports must be"},
		{files{base: web + "    ports:\n      - 80\n      - [81] #!\n"}, "services.web.ports"},
		{files{base: web + "    ports:\n      - 80\n      - target: 81\n        publish: 81 #!\n"}, "did you mean published?"},
		{files{base: web + "    ports:\n      - 80:80\n      - 8x:81 #!\n"}, "8x"},
		{files{base: web + "    volumes:\n      - ./a:/a\n      - data:/b #!\n"}, "undefined volume data"},
		{files{base: web + "    volumes:\n      - ./a:/a\n      - ./a::/b #!\n"}, "empty section"},
		{files{base: web + "    networks:\n      - default\n      - back #!\n"}, "undefined network back"},
		{files{base: web + "    depends_on:\n      db: #!\n        condition: service_healthy\n"}, `undefined service "db"`},
		{files{base: web + "    env_file:\n      - ./no.env #!\n"}, "not found"},
		{files{base: web + "    shm_size: 1x #!\n"}, "shm_size"},
		{files{base: web + "    restart: often #!\n"}, "invalid value"},
		{files{base: web + "    healthcheck:\n      test: [curl] #!\n"}, "must start"},
		{files{base: web + "    post_start: #!\n      - command: a\n"}, "post_start is not allowed"},
		{files{base: web + "  db: #!\n    user: a\n"}, "neither an image"},
		{files{base: web + "  a.b:\n    image: a\n    tmpfs: /t:size=x #!\n"}, "services.a.b.tmpfs"},
		{files{base: web + "    secrets: [s]\nsecrets:\n  s: #!\n    environment: NOT_SET\n"}, "NOT_SET is empty"},
		{files{base: web + "    environment:\n      - A=$$A\n      - B=${NOT_SET:?set it} #!\n"}, "set it"},
		{files{base: web + "    user: ${A #!\n"}, "escape any $"},
		{files{base: web + "    user: a\n    hostname: $NOT_SET #!\n"}, `"NOT_SET" variable is not set`},
		{files{base: "x-a: {80: a}\n\n\n" + web + "    prots: [] #!\n"}, "prots"},
		{files{base: web + "---\nservices:\n  web:\n    prots: [] #!\n"}, "prots"},

		{files{base: "x-a: &a\n  restart: often #!\n" + web + "    <<: *a\n"}, "invalid value"},
		{files{base: "x-a: &a\n  restart: always\n" + web + "    restart: often #!\n    <<: *a\n"}, "invalid value"},
		{files{base: "x-a: &a {restart: often} #!\nx-b: &b {restart: always}\n" + web + "    <<: [*a, *b]\n"}, "invalid value"},

		{files{base: web + "    restart: always\n", override: web + "\n    restart: often #!\n"}, "invalid value"},
		{files{base: web + "    restart: often #!\n", override: web}, "invalid value"},
		{files{base: web + "    user: [a] #!\n", override: web + "    user: a\n"}, "must be a string"},
		{files{base: web + "    user: ${NOT_SET?} #!\n", override: web + "    user: ${A:-a}\n"}, "NOT_SET"},
		{files{base: web + "    ports: [80, 81]\n", override: web + "    ports:\n      - 82\n      - {target: 83, publish: 83} #!\n"}, "publish"},
		{files{base: web + "    volumes: ['data:/a']\n", override: web + "    volumes: !override\n      - data:/b #!\n"}, "undefined volume"},
		{files{base: web, override: web + "\tuser: a #!\n"}, "has a tab"},
		{files{base: web + "  db: {user: a}\n", override: web + "  db: {user: b}\n"}, "neither an image"},

		{files{base: extendsB, "b.yml": "services:\n  web: {image: a, restart: always}\n  b:\n    image: a\n    restart: often #!\n"}, "invalid value"},
		{files{base: extendsB + "    restart: often #!\n", "b.yml": "services:\n  b: {image: a, restart: always}\n"}, "invalid value"},
		{files{base: extendsB, "b.yml": "services:\n  b:\n    image: ${NOT_SET?} #!\n"}, "NOT_SET"},
		{files{base: extendsB, "b.yml": "services:\n  b:\n    image: a\n    prots: [] #!\n"}, "prots"},
		{files{base: extendsB, "b.yml": "services:\n\tb: #!\n"}, "has a tab"},
		{files{base: web + "    extends: none #!\n"}, "cannot extend"},
		{files{base: web + "    extends: web\n"}, "ircular"},
		{files{base: "include: [b.yml]\n", "b.yml": web + "    prots: [] #!\n"}, "prots"},
		{files{base: "include: [{path: [b.yml, $C]}]\n", ".env": "C=c.yml", "b.yml": web + "    restart: always\n", "c.yml": web + "\n    restart: often #!\n"}, "invalid value"},
		{files{base: "include:\n  - none.yml #!\n"}, "no such file"},
		{files{base: "include: [compose.yaml]\n"}, "cycle"},
	} {
		_, message, err := load(t, Options{}, c.dir)
		if err != nil {
			message = err.Error()
		}
		checkLine(t, c.dir, strings.ReplaceAll(message, `\"`, `"`), c.words)
	}
}

func TestNextSteps(t *testing.T) {
	const db = "  db: {image: a}\n"
	for text, want := range map[string]string{
		"    volumes: [data:/d]\n":                                "at the end of the file:\n  volumes:\n    data: {}\n",
		"    volumes: [data:/d]\nvolumes: {date: {}}\n":           "Did you mean date? To declare data, add it in the section volumes at compose.yaml:5",
		"    networks: [back]\n":                                  "\n  networks:\n    back: {}",
		"    secrets: [pw]\n":                                     "\n  secrets:\n    pw:\n      file: ./pw.txt",
		"    configs: [c]\n":                                      "\n  configs:\n    c:\n      file: ./c.conf",
		"    depends_on: [dbb]\n" + db:                            "Did you mean db? The file has these services: db, web.",
		"    depends_on: [db]\n  db: {image: a, profiles: [p]}\n": "add --profile",
		"    ports: ['80:http']\n":                                `"8080:80"`,
		"    ports:\n      - 80: 80\n":                            `"8080:80"`,
		"    stop_grace_period: 10\n":                             "30s",
		"    healthcheck: {interval: 5 sec}\n":                    "30s",
		"    mem_limit: 1 gig\n":                                  "512M",
		"    deploy: {resources: {limits: {memory: 512}}}\n":      "512M",
		"    env_file: no.env\n":                                  "Create the file",
	} {
		p, _, err := load(t, Options{}, files{base: web + text})
		if err == nil {
			err = p.Invalid
		}
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%sgot  %v\nwant %s", text, err, want)
		}
	}
}

func TestNextStepsOfRefusals(t *testing.T) {
	p, _, err := load(t, Options{}, files{base: web + "    labels:\n      a: b\n      satl.health.http: /\n"})
	if err != nil {
		t.Fatal(err)
	}
	advice := remedy.For("shop_web", map[string]string{dockerlabel.Stack: "shop"}).Ask("Give it a port", remedy.ProbePort.To("80"))
	noPort := refusal.Refusal{Service: "web", Key: "labels", Value: "satl.health.http"}.Errorf("label satl.health.http needs a port")
	const want = "compose.yaml:6: services.web.labels: label satl.health.http needs a port. Give it a port in the Compose file:\n" +
		"  services:\n    web:\n      labels:\n        satl.health.http.port: \"80\""
	if got := p.Locate(refusal.Advise(noPort, advice)).Error(); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// refused returns an error of the daemon about the service web.
func refused(kind refusal.Kind, key, value string) error {
	return refusal.Refusal{Kind: kind, Service: "web", Key: key, Value: value}.Mark(errors.New("Error response from daemon: it is refused"))
}

func TestLinesOfRefusals(t *testing.T) {
	const labels, http = web + "    labels:\n      a: b\n", "satl.health.http"
	_, noFile := os.Open("/none/s")
	for _, c := range []struct {
		dir files
		err error
	}{
		{files{base: labels + "    deploy:\n      labels:\n        satl.health.http: / #!\n"}, refused("", "deploy.labels", http)},
		{files{base: labels + "    deploy:\n      labels:\n        - satl.health.requires=db #!\n"}, refused("", "labels", "satl.health.requires")},
		{files{base: labels + "      satl.health.http: /\n    deploy:\n      labels: {satl.health.http: /} #!\n"}, refused("", "deploy.labels", http)},
		{files{base: labels + "      satl.health.http: /\n      satl.health.htp: / #!\n"}, refused("", "labels", "satl.health.htp")},
		{files{base: labels + "      satl.health.port: 1\n", override: web + "    labels:\n      - satl.health.port=x #!\n"}, refused("", "labels", "satl.health.port")},
		{files{base: web + "    ports:\n      - 81:81\n      - ${P:-8080}:80 #!\n"}, refused("", "ports", "8080")},
		{files{base: web + "    ports: #!\n      - 81:80\n      - 80:82\n"}, refused("", "ports", "80")},
		{files{base: web + "    ports: ['81:80']\n", override: web + "    ports: ['82:80']\n"}, refused("", "ports", "")},
		{files{base: web + "    volumes:\n      - ./a:/a\n      - ./data:data:ro #!\n"}, refused("", "volumes", "data")},
		{files{base: web + "    logging:\n      driver: pigeon #!\n"}, refused("", "logging", "pigeon")},
		{files{base: web + "    mem_limit: 512 #!\n"}, refused("", "deploy.resources.limits.memory", "")},
		{files{base: "services:\n  web: #!\n    image: app\n    mem_limit: 1k\n    deploy: {replicas: 1}\n"}, refused("", "deploy.resources", "")},
		{files{base: web + "    secrets: [s]\nsecrets:\n  s:\n    file: /none/s #!\n"}, noFile},

		// No sentence is read: neither that of an earlier satld, nor the output of a task.
		{files{base: labels}, errors.New("Error response from daemon: services.web.labels: unknown label a")},
		{files{base: web}, errors.New("web has failed: services.web.image: its last words")},
	} {
		p, _, err := load(t, Options{}, c.dir)
		if err != nil {
			t.Fatal(err)
		}
		err = p.Locate(fmt.Errorf("nothing was deployed: %w", c.err))
		checkLine(t, c.dir, err.Error(), strings.TrimPrefix(c.err.Error(), "Error response from daemon: "))
		if !errors.Is(err, c.err) || p.Locate(err).Error() != err.Error() {
			t.Errorf("%v has lost its cause, or gets a second line", err)
		}
	}
}

func TestEachOfSeveralRefusalsHasItsLine(t *testing.T) {
	got := said(t, files{base: web + "    secrets: [a, b]\nsecrets:\n  a: {environment: NOT_SET}\n  b: {environment: NOR_THIS}\n"}, nil)
	if !strings.Contains(got, "compose.yaml:6: secrets.a: ") || !strings.Contains(got, "compose.yaml:7: secrets.b: ") || !strings.Contains(got, "NOR_THIS=VALUE") {
		t.Error(got)
	}
}

// Docker's loader checks each file by itself, and does not say which has failed.
func TestLinesInStackFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, dir := range []files{
		{base: web + "    user: [a] #!\n", override: web},
		{base: web + "    user: a\n", override: web + "    user: [a]\n"},
	} {
		for name, text := range dir {
			if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		_, err := StackOptions{Files: []string{base, override}, SkipInterpolation: true}.Load(t.Context(), nil)
		checkLine(t, dir, fmt.Sprint(err), "services.web.user must be a string")
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"satld/internal/model/reason"
	"satld/internal/model/refusal"
)

// said returns all that loading a project prints, and then what becomes of a refusal of its deploy.
func said(t *testing.T, dir files, refused error) string {
	t.Helper()
	p, log, err := load(t, Options{}, dir)
	if err == nil {
		err = p.CheckImages()
		if refused != nil {
			err = refused
		}
		err = p.Locate(err)
	}
	log = strings.NewReplacer(`\"`, `"`, `\n`, "\n").Replace(log)
	if err != nil {
		return log + err.Error()
	}
	return log
}

// A comment would end these values, so they have no mark for their line.
func TestLinesThatYAMLJoins(t *testing.T) {
	for _, text := range []string{"    ports:\n      -8080:80\n      -8443:443\n", "    environment:\n      A=b c\n      C=d\n"} {
		if got := said(t, files{base: web + text}, nil); !strings.Contains(got, "compose.yaml:5: ") || !strings.Contains(got, "each with its space") {
			t.Errorf("%s%s", text, got)
		}
	}
}

func TestStepsCure(t *testing.T) {
	const db = "  db:\n    image: db\n"
	for _, c := range []struct{ text, words, old, new string }{
		{"services:\n  my web: {image: a} #!\n", `"my web" cannot be a name in services: use only letters, digits, dots, dashes and underscores`, "my web", "my-web"},
		{web + "    restart: true #!\n", "must be a string", "true", "always"},
		{web + "    healthcheck: curl localhost #!\n", "must be a mapping", "curl localhost", "{test: curl localhost}"},
		{"services:\n  web:\n    image: App:V1 #!\n", "must be lowercase", "App", "app"},
		{web + "    secrets: [pw]\nsecrets:\n  pw: hunter2 #!\n", "must be a mapping", "hunter2", "{file: pw.txt}"},
		{web + "    pull_policy: Always #!\n", "write always, ", "Always", "always"},
		{web + "    env: {A: b} #!\n", "env is no key of Compose", "env:", "environment:"},
		{web + "    healthcheck: {command: a} #!\n", "healthcheck.command is no key of Compose", "command", "test"},
		{web + "    deploy: {resources: {memory: 1G}} #!\n", "memory is no key of Compose", "memory: 1G", "limits: {memory: 1G}"},
		{web + "    environment:\n      - A=b\n      C: d #!\n", "with a dash, or none", "C: d", "- C=d"},
		{web + "    environment:\n      A: {{ B }} #!\n", "put the value in quotes", "{{ B }}", "'{{ B }}'"},
		{web + "    volumes:\n      - ./a: /a #!\n", "services.web.volumes", ": /a", ":/a"},
		{web + "    ports: ['80 : 80'] #!\n", "PUBLISHED:TARGET", " : ", ":"},
		{web + "    command: echo it's #!\n", "services.web.command", "echo it's", `["echo", "it's"]`},
		{web + "    container_name: web #!\n    deploy: {replicas: 2}\n", "has several replicas", "container_name: web", ""},
		{web + "    user: ${NOT_SET:?} #!\n", "the line NOT_SET=VALUE in .env beside", "NOT_SET", "SET"},
		{web + "    user: a$NOT_SET #!\n", "write $$", "$", "$$"},
		{"", "is empty", "", web},
		{web + "    volumes:\n      - ./b:/b:readonly #!\n", "would be writable\nFor a read-only one, write \"./b:/b:ro\".", "readonly", "ro"},

		// These deploy, with a warning.
		{web + "    volumes:\n      - ./a:/a:z,cached\n      - ./b:/b:U #!\n", `the mount is writable. For a read-only one, write "./b:/b:ro"`, ":U", ":ro"},
		{web + "    expose: ['81:80'] #!\n", "put it under ports", "expose", "ports"},
		{"services:\n  web: #!\n    image: a\n    environment: {U: 'pg://u@db/a'}\n" + db + "    networks: [back]\nnetworks: {back: {}}\n",
			"give web 'networks: [default, back]'", "image: a\n", "image: a\n    networks: [default, back]\n"},
		{web + "    depends_on:\n      db: {condition: service_healthy} #!\n" + db + "    healthcheck: {disable: true}\n", "waits only until it runs", "disable: true", "test: a"},
	} {
		dir := files{base: c.text, ".env": "SET=a"}
		checkLine(t, dir, said(t, dir, nil), c.words)
		dir[base] = strings.Replace(c.text, c.old, c.new, 1)
		if again := said(t, dir, nil); again != "" {
			t.Errorf("%s\n%s", dir[base], again)
		}
	}
}

func TestStepsOfADeploy(t *testing.T) {
	converting := func(message string) error { return reason.OfConversion(errors.New(message)) }
	_, noFile := os.Open("/none/s")
	for _, c := range []struct {
		text  string
		err   error
		words string
	}{
		{"    volumes: [a/b:/a] #!\n", converting(`service web: undefined volume "a/b"`), "write ./a/b instead"},
		{"    secrets: [pw] #!\n", converting(`service web: undefined secret "pw"`), "file: ./pw.txt"},
		{"    networks:\n      - default\n      - back #!\n", converting(`service web: undefined network "back"`), "\n  networks:\n    back: {}"},
		{"    secrets: [pw] #!\nsecrets: {pw: {external: true}}\n", converting("service web: secret not found: pw"), "satl secret create pw FILE"},
		{"    networks: [a] #!\nnetworks: {a: {external: true}}\n", refused(refusal.MissingNetwork, "networks", "a"), "satl network create -d overlay --attachable a"},
		{"    secrets: [s]\nsecrets:\n  s: {file: /none/s} #!\n", noFile, "Create the file"},
		{"    deploy:\n      restart_policy:\n        condition: always #!\n", refused(refusal.BadRestartCondition, "deploy.restart_policy.condition", "always"), "Write any"},
	} {
		dir := files{base: web + c.text}
		checkLine(t, dir, said(t, dir, c.err), c.words)
	}
}

func TestUnsetVariablesAreReportedOnce(t *testing.T) {
	got := said(t, files{base: web + "    user: $NOT_SET\n    hostname: a${NOT_SET}$NOR_THIS\n    domainname: $$NOT_SET\n"}, nil)
	for words, want := range map[string]int{`compose.yaml:4, compose.yaml:5: The "NOT_SET"`: 1, "is not set": 2, "write $$": 1} {
		if strings.Count(got, words) != want {
			t.Errorf("want %q %d times in\n%s", words, want, got)
		}
	}
}

func TestMistakesInEnvFiles(t *testing.T) {
	for line, words := range map[string]string{
		"MY VAR=hunter2": "write NAME=value",
		"B@=hunter2":     "write NAME=value",
		`B="hunter2`:     "never closed",
		"B=hunter2${a":   "single quotes",
		"B=hunter2$word": "single quotes",
	} {
		for _, name := range []string{".env", "a.env"} {
			dir := files{base: web + "    env_file: " + name + "\n", name: "# $word\nA=1\n" + line + "\nC=3\n"}
			got := said(t, dir, nil)
			if !strings.Contains(got, name+":3: ") || !strings.Contains(got, words) || strings.Contains(got, "hunter2") || words != "single quotes" && strings.Count(got, words) != 1 {
				t.Errorf("%s in %s: %s", line, name, got)
			}
		}
	}
	if got := said(t, files{base: web + "    env_file: a.env\n", "a.env": "B='a$word${a'\n"}, nil); got != "" {
		t.Error(got)
	}
	if got := said(t, files{base: web + "    env_file: .env\n", ".env.example": ""}, nil); !strings.Contains(got, "Copy .env.example to .env") {
		t.Error(got)
	}
}

func TestComposeFileNearby(t *testing.T) {
	for name, want := range map[string]string{"docker-compose.yml.txt": "Found docker-compose.yml.txt.", "a.yaml": "with --file"} {
		if got := said(t, files{name: web}, nil); !strings.Contains(got, want) {
			t.Errorf("%s: %s", name, got)
		}
	}
	t.Chdir(t.TempDir())
	if err := errors.Join(os.Mkdir("shop", 0o700), os.WriteFile("shop/compose.yml", nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	s, err := Options{}.Find(nil)
	if err == nil {
		_, err = s.Load(t.Context(), nil)
	}
	if got := fmt.Sprint(err); !strings.Contains(got, "Found shop/compose.yml.") {
		t.Error(got)
	}
}

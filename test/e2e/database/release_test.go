// SPDX-License-Identifier: BSD-2-Clause

package database

import (
	"text/template"

	"satld/test/e2e/internal/harness"
)

const (
	password = "secret"
	dataDir  = "/var/lib/postgresql/data"

	firstPort, secondPort = 5432, 5433
)

// A webScript is the command of the service web. Its probe waits for /tmp/ready.
type webScript string

const (
	webServes webScript = `touch /tmp/ready; exec sleep 1000000`
	// The rollback begins while the database is being replaced.
	webFailsEarly webScript = `exit 1`
	// The rollback begins when the new database serves.
	webFailsLate webScript = `until psql -Atc "SHOW cluster_name" | grep -x $$VERSION; do sleep 0.2; done; exit 1`
)

// A release is one version of the Compose file.
type release struct {
	Version int    // the server has it as its cluster_name
	Name    string // of the database's service
	Port    int
	Web     webScript
	Order   string // of the database's updates; "" leaves it to the preset
	Source  string // see storage
	Witness string // the witness's directory
}

func (r release) service() string { return "shop_" + r.Name }

// renamed returns the release with the database's other name. It also takes the other
// port, because a conflict of ports would keep two servers apart by itself.
func (r release) renamed() release {
	r.Name = map[string]string{"db": "postgres", "postgres": "db"}[r.Name]
	r.Port = map[int]int{firstPort: secondPort, secondPort: firstPort}[r.Port]
	return r
}

// sharedMemory has the labels without which a node that is a jail gives PostgreSQL no System V IPC.
var sharedMemory = harness.BySystem("", "satl.jail.sysvshm: new, satl.jail.sysvsem: new")

// composeFile only shortens times. The drain
// keeps a leaving server alive for long enough that a successor which does not wait meets it.
var composeFile = template.Must(template.New("compose.yaml").Parse(`
name: shop
x-probe: &probe {interval: 2s, start_interval: 200ms, timeout: 30s}
x-deploy: &deploy
  update_config: {monitor: 200ms}
  rollback_config: {monitor: 200ms}
  restart_policy: {delay: 100ms}
services:
  {{.Name}}:
    image: ` + serverImage + `
    pull_policy: never
    command: [postgres, -c, cluster_name={{.Version}}]
    environment: {POSTGRES_PASSWORD: ` + password + `}
    labels: {` + sharedMemory + `}
    ports: ["{{.Port}}:5432"]
    volumes:
      - {{.Witness}}:/witness:ro
      {{with .Source}}- {{.}}:` + dataDir + `{{end}}
    healthcheck: {<<: *probe, test: [CMD, pg_isready, -h, 127.0.0.1, -U, postgres, -t, "30"]}
    deploy:
      <<: *deploy
      labels: {satl.traffic.drain: 700ms}
      {{with .Order}}update_config: {monitor: 200ms, order: {{.}}}{{end}}
  web:
    image: ` + clientImage + `
    pull_policy: never
    command: [sh, -c, '{{.Web}}']
    environment:
      VERSION: "{{.Version}}"
      PGHOST: {{.Name}}
      PGUSER: postgres
      PGPASSWORD: ` + password + `
      PGCONNECT_TIMEOUT: "2"
    stop_signal: SIGKILL
    healthcheck: {<<: *probe, test: [CMD, test, -e, /tmp/ready]}
    deploy: {<<: *deploy, labels: {satl.traffic.drain: 10ms}}
{{if eq .Source "data"}}volumes: {data: {}}{{end}}
`))

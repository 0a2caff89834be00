// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"text/template"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// peerConfig is what the templates of the peers' configurations get.
type peerConfig struct {
	Dir        string // has site.pem
	Plain, TLS int
	Upstreams  []string
	// Checked is false for a single upstream. A proxy that marks that as down refuses requests, instead of repeating them.
	Checked bool
}

// All peers check each task once a second, and take it out at the first failure, also of a request. They repeat what
// has reached no task for about 30 s, and a GET also after an error status or 5 s without an answer.

var haproxyConfig = template.Must(template.New("haproxy.cfg").Parse(`
global
 maxconn 4096
 stats socket {{.Dir}}/admin level admin
defaults
 mode http
 timeout connect 1s
 timeout client 2m
 timeout server 5s
listen web
 bind :{{.Plain}}
 bind :{{.TLS}} ssl crt {{.Dir}}/site.pem alpn h2,http/1.1
 balance roundrobin
 option forwardfor
 http-reuse always
 retries 30
 retry-on all-retryable-errors
 option redispatch 1
 http-request disable-l7-retry if METH_POST
{{- if .Checked}}
 option httpchk GET /health
 default-server check inter 1s fall 1 rise 2 observe layer7 error-limit 1 on-error mark-down
{{- end}}
 server-template task 0-7 127.0.0.1:80 disabled
`))

// haproxySlots is the number of servers in haproxyConfig.
const haproxySlots = 8

// Caddy repeats no request because of its status, so a second reverse_proxy does that.
var caddyConfig = template.Must(template.New("Caddyfile").Parse(`
{
	auto_https off
	servers {
		protocols h1 h2
	}
}
(tasks) {
	to{{range .Upstreams}} {{.}}{{end}}
	lb_policy round_robin
	lb_try_duration 30s
	lb_try_interval 100ms
	transport http {
		dial_timeout 1s
		response_header_timeout 5s
		keepalive_idle_conns_per_host 256
		compression off
	}
{{- if .Checked}}
	fail_duration 5s
	unhealthy_status 5xx
	health_uri /health
	health_interval 1s
	health_timeout 1s
{{- end}}
}
(site) {
	reverse_proxy {
		import tasks
		@failed status 5xx
		handle_response @failed {
			@get method GET
			reverse_proxy @get {
				import tasks
			}
			@other not method GET
			copy_response @other
		}
	}
}
http://plain.test:{{.Plain}} {
	import site
}
https://shop.test:{{.TLS}} {
	tls {{.Dir}}/site.pem {{.Dir}}/site.pem
	import site
}
`))

var traefikConfig = template.Must(template.New("routes.yaml").Parse(`
tls:
  certificates: [{certFile: {{.Dir}}/site.pem, keyFile: {{.Dir}}/site.pem}]
http:
  routers:
    plain: {entryPoints: [plain], rule: 'Host("plain.test")', middlewares: [retry], service: web}
    shop: {entryPoints: [tls], rule: 'Host("shop.test")', middlewares: [retry], service: web, tls: {}}
  middlewares:
    retry:
      retry: {attempts: 200, initialInterval: 100ms, status: ["500-599"]}
  serversTransports:
    tasks:
      maxIdleConnsPerHost: 256
      forwardingTimeouts: {dialTimeout: 1s, responseHeaderTimeout: 5s}
  services:
    web:
      loadBalancer:
        serversTransport: tasks
        servers:
{{- range .Upstreams}}
          - url: http://{{.}}
{{- end}}
{{- if .Checked}}
        healthCheck: {path: /health, interval: 1s, timeout: 1s}
        passiveHealthCheck: {failureWindow: 5s, maxFailedAttempts: 1}
{{- end}}
`))

// peer is a proxy of another maker.
type peer struct {
	*benchProxy
	config peerConfig
}

// newPeer prepares a peer that listens on a port, and with TLS on the next one.
func (n *benchNode) newPeer(name string, port int, upstreams []string) *peer {
	dir, err := os.MkdirTemp("", "satl-peer-") // the path of a unix socket must be short
	must(n.T, err)
	n.T.Cleanup(func() { must(n.T, os.RemoveAll(dir)) })
	n.writeCertificate(filepath.Join(dir, "site.pem"))
	return &peer{
		&benchProxy{name: name, node: n, plain: port, tls: port + 1},
		peerConfig{Dir: dir, Plain: port, TLS: port + 1, Upstreams: upstreams, Checked: len(upstreams) > 1},
	}
}

// writeCertificate writes a self-signed certificate with the gateway's type of key, and lets clients trust it.
func (n *benchNode) writeCertificate(file string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(n.T, err)
	wanted := &x509.Certificate{DNSNames: []string{benchHost}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour)}
	wanted.Subject.CommonName = benchHost
	certificate, err := x509.CreateCertificate(rand.Reader, wanted, wanted, key.Public(), key)
	must(n.T, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	must(n.T, err)
	public := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	n.roots.AppendCertsFromPEM(public)
	harness.WriteFile(n.T, file, string(public)+string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})))
}

// write replaces the peer's configuration at once, and returns its path.
func (p *peer) write(config *template.Template) string {
	var text strings.Builder
	must(p.node.T, config.Execute(&text, p.config))
	file := filepath.Join(p.config.Dir, config.Name())
	harness.WriteFile(p.node.T, file+".new", text.String())
	must(p.node.T, os.Rename(file+".new", file))
	return file
}

func (p *peer) command(argv ...string) *exec.Cmd {
	cmd := exec.Command("nsenter", append([]string{"--net=" + harness.NetnsDir + p.node.NodeNS(0), "--"}, argv...)...)
	// Those written in Go collect garbage as rarely as the gateway.
	cmd.Env = append(os.Environ(), "GOGC=400", "XDG_CONFIG_HOME="+p.config.Dir, "XDG_DATA_HOME="+p.config.Dir)
	return cmd
}

// start runs the peer until the test ends.
func (p *peer) start(argv ...string) {
	t, cmd, output := p.node.T, p.command(argv...), new(testutil.Buffer)
	cmd.Stdout, cmd.Stderr = output, output
	must(t, harness.StartTied(cmd))
	p.pid = cmd.Process.Pid
	t.Cleanup(func() {
		harness.Signal(t, p.pid, syscall.SIGKILL)
		_ = cmd.Wait() // reports the signal
		if t.Failed() {
			t.Logf("the log of %s:\n%s", p.name, output)
		}
	})
}

// startPeers starts HAProxy, Caddy and Traefik, and returns them once they serve.
func (n *benchNode) startPeers(upstreams []string) []*benchProxy {
	peers := []*benchProxy{n.startHAProxy(upstreams), n.startCaddy(upstreams), n.startTraefik("Traefik", 8030, upstreams)}
	for _, p := range peers {
		p.awaitServing(benchHost)
	}
	return peers
}

// startHAProxy starts an HAProxy that learns of tasks through its runtime API.
func (n *benchNode) startHAProxy(upstreams []string) *benchProxy {
	p := n.newPeer("HAProxy", 8010, upstreams)
	p.start(required(n.Site, "haproxy", *haproxyProgram), "-db", "-f", p.write(haproxyConfig))
	socket, slots := filepath.Join(p.config.Dir, "admin"), make([]string, haproxySlots)
	p.changeUpstreams = func(addrs []string) {
		var commands []string
		for _, addr := range addrs {
			if !slices.Contains(slots, addr) {
				free := slices.Index(slots, "")
				slots[free] = addr
				commands = append(commands, fmt.Sprintf("set server web/task%d addr %s; enable server web/task%[1]d", free, strings.TrimSuffix(addr, ":80")))
			}
		}
		for i, addr := range slots {
			if addr != "" && !slices.Contains(addrs, addr) {
				slots[i] = ""
				commands = append(commands, fmt.Sprint("disable server web/task", i))
			}
		}
		var c net.Conn
		harness.Eventually(n.T, time.Minute, "HAProxy takes commands", func() bool {
			var err error
			c, err = net.Dial("unix", socket)
			return err == nil
		})
		defer c.Close()
		_, err := fmt.Fprintln(c, strings.Join(commands, "; "))
		must(n.T, err)
		answer, err := io.ReadAll(c)
		must(n.T, err)
		n.T.Logf("HAProxy: %q", answer)
	}
	p.changeUpstreams(upstreams)
	return p.benchProxy
}

// startCaddy starts a Caddy that learns of tasks by a reload. It would not check those that it finds in DNS.
func (n *benchNode) startCaddy(upstreams []string) *benchProxy {
	p, program := n.newPeer("Caddy", 8020, upstreams), required(n.Site, "caddy", *caddyProgram)
	p.start(program, "run", "--config", p.write(caddyConfig))
	p.changeUpstreams = func(addrs []string) {
		p.config.Upstreams = addrs
		if out, err := p.command(program, "reload", "--config", p.write(caddyConfig)).CombinedOutput(); err != nil {
			n.T.Fatalf("caddy reload: %v\n%s", err, out)
		}
	}
	return p.benchProxy
}

// startTraefik starts a Traefik that learns of tasks from a file. Its provider for Swarm would poll, and need labels on the service.
func (n *benchNode) startTraefik(name string, port int, upstreams []string, flags ...string) *benchProxy {
	p := n.newPeer(name, port, upstreams)
	p.write(traefikConfig)
	p.start(append([]string{
		required(n.Site, "traefik", *traefikProgram), "--global.checknewversion=false", "--global.sendanonymoususage=false",
		"--providers.file.directory=" + p.config.Dir, "--providers.providersthrottleduration=10ms",
		fmt.Sprint("--entrypoints.plain.address=:", p.plain), fmt.Sprint("--entrypoints.tls.address=:", p.tls),
	}, flags...)...)
	p.changeUpstreams = func(addrs []string) {
		p.config.Upstreams = addrs
		p.write(traefikConfig)
	}
	return p.benchProxy
}

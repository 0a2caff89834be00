// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/moby/swarmkit/v2/ca"
	"github.com/spf13/pflag"

	"satld/api"
	"satld/image"
	"satld/internal/host/platform"
	"satld/internal/host/registries"
	"satld/internal/host/zfs"
	"satld/internal/model/shutdown"
	"satld/internal/store/limits"
	"satld/jail"
	"satld/network"
	"satld/network/wireguard"
)

// Config is satld's configuration, from flags and the configuration file. Flags override
// the file. The keys of the file are the names of the flags, with underscores for dashes.
type Config struct {
	Socket        string `toml:"socket"`
	SocketGroup   string `toml:"socket_group"`
	StateDir      string `toml:"state_dir"`
	NodeName      string `toml:"node_name"`
	ListenAddr    string `toml:"listen_addr"`
	AdvertiseAddr string `toml:"advertise_addr"`
	EgressIf      string `toml:"egress_if"`
	Runtime       string `toml:"runtime"`
	CgroupParent  string `toml:"cgroup_parent"`
	NetworkName   string `toml:"network_name"`
	NetworkPool   string `toml:"network_pool"`
	OverlayPool   string `toml:"overlay_pool"`
	MTU           int    `toml:"mtu"`
	Redirect      string `toml:"redirect"`
	MetricsAddr   string `toml:"metrics_addr"`
	DashboardAddr string `toml:"dashboard_addr"`
	AppsAddr      string `toml:"apps_addr"`
	ZFSRoot       string `toml:"zfs_root"`
	LogLevel      string `toml:"log_level"`
	LogFormat     string `toml:"log_format"`
	LogOutput     string `toml:"log_output"`
	JSONLogs      bool   `toml:"json_logs"`
	KeepImages    bool   `toml:"keep_images"`
	StartInactive bool   `toml:"start_inactive"`
	EngineVersion string `toml:"engine_version"`

	DashboardPasswordFile string `toml:"dashboard_password_file"`

	GatewayHTTPAddr       string   `toml:"gateway_http_addr"`
	GatewayHTTPSAddr      string   `toml:"gateway_https_addr"`
	GatewayTrustedProxies []string `toml:"gateway_trusted_proxies"`
	ACMEDirectory         string   `toml:"acme_directory"`

	RegistryMirrors    []string `toml:"registry_mirrors"`
	InsecureRegistries []string `toml:"insecure_registries"`
	RegistryCerts      string   `toml:"registry_certs"`

	WorkloadLimit byteSize `toml:"workload_limit"`

	ShutdownTimeout duration `toml:"shutdown_timeout"`
	ShutdownNotice  duration `toml:"shutdown_notice"`

	CertValidity duration `toml:"cert_validity"`
	// The keys of encrypted networks are replaced at this age. For KeySettle at least, the old ones remain valid.
	KeyRotation duration   `toml:"key_rotation"`
	KeySettle   duration   `toml:"key_settle"`
	NodeHealth  NodeHealth `toml:"node_health"`

	notes []string    `toml:"-"` // about keys that SatL has and satld does not
	file  *configFile `toml:"-"`

	teardown bool `toml:"-"` // set by satld cleanup

	// ForceNewCluster applies to one start, so it is a flag but not a key.
	ForceNewCluster bool `toml:"-"`
}

// defaults returns the default configuration for an operating system.
func defaults(goos string) Config {
	c := Config{
		Socket:       "/var/run/satl.sock",
		StateDir:     "/var/lib/satl",
		ListenAddr:   "0.0.0.0:2377",
		Runtime:      "runc",
		NetworkName:  "satl0",
		Redirect:     "nft",
		LogLevel:     "info",
		LogFormat:    "text",
		LogOutput:    outputStderr,
		CertValidity: duration(ca.DefaultNodeCertExpiration),
		KeyRotation:  duration(wireguard.DefaultRotation.Every),
		KeySettle:    duration(wireguard.DefaultRotation.Settle),
		NodeHealth:   defaultNodeHealth(),

		GatewayHTTPAddr:  ":80",
		GatewayHTTPSAddr: ":443",
		ACMEDirectory:    letsEncrypt,

		ShutdownTimeout: duration(shutdown.DefaultTimeout),
		ShutdownNotice:  duration(shutdown.DefaultNotice),

		WorkloadLimit: limits.DefaultWorkload,
		RegistryCerts: filepath.Join(filepath.Dir(defaultConfigFile(goos)), "certs.d"),
	}
	if goos == "freebsd" {
		c.StateDir, c.Runtime, c.Redirect, c.LogOutput = "/var/db/satl", "ocijail", "pf", outputSyslog
	}
	return c
}

// Values of --log-output.
const (
	outputStderr = "stderr"
	outputStdout = "stdout"
	outputSyslog = "syslog"
)

// syslogSocket is where the host's syslogd listens.
var syslogSocket = map[string]string{"freebsd": "/var/run/log", "linux": "/dev/log"}[platform.OS]

// defaultConfigFile returns the configuration file that is used without --config. It may
// be missing.
func defaultConfigFile(goos string) string {
	if goos == "freebsd" {
		return "/usr/local/etc/satl/satld.toml"
	}
	return "/etc/satl/satld.toml"
}

// register adds a flag for each field of c. The current values are the defaults.
func (c *Config) register(f *pflag.FlagSet) {
	f.StringVar(&c.Socket, "socket", c.Socket, "`path` of the unix socket for the Docker API")
	f.StringVar(&c.SocketGroup, "socket-group", c.SocketGroup, "`group` that may use the socket, which makes its members root (default: root's own)")
	f.StringVar(&c.StateDir, "state-dir", c.StateDir, "`directory` for images, containers and the cluster's store")
	f.StringVar(&c.ListenAddr, "listen-addr", c.ListenAddr, "listen for other nodes on `host:port`")
	f.StringVar(&c.AdvertiseAddr, "advertise-addr", c.AdvertiseAddr, "`address` or interface, and optionally a port, at which other nodes reach this one (default: the address in --listen-addr if it is a specific one, or else the address from which this node reaches the cluster)")
	f.StringVar(&c.NodeName, "node-name", c.NodeName, "`name` of this node in the cluster (default: the host's)")
	f.StringVar(&c.EgressIf, "egress-if", c.EgressIf, "`interface` through which containers reach other networks (default: any)")
	f.Var(&c.CertValidity, "cert-validity", "`time` for which certificates of nodes are valid, such as 90d; only used at the first start, which creates the cluster")
	f.Var(&c.KeyRotation, "key-rotation", "`age` at which the keys of encrypted networks are replaced; the leader's value counts")
	f.Var(&c.KeySettle, "key-settle", "minimum `time` for which both the old and the new key of an encrypted network are valid during a rotation")
	f.Var(&c.WorkloadLimit, "workload-limit", "maximum total `size` of the services, tasks and networks in the cluster's store; 1,000 tasks take about 5MiB; set the same value on all managers")
	f.StringVar(&c.Runtime, "runtime", c.Runtime, "name or `path` of the container runtime; on Linux, the default is crun if only that is installed")
	f.StringVar(&c.CgroupParent, "cgroup-parent", c.CgroupParent, "`path` of the cgroup for new containers, whose limits apply to all of them together (Linux; default: /satl)")
	f.StringVar(&c.NetworkName, "network-name", c.NetworkName, "`name` of the default network and its bridge, at most 15 characters; on FreeBSD, a 0 is added to a name that ends in no digit")
	f.StringVar(&c.NetworkPool, "network-pool", c.NetworkPool, "address range (`CIDR`) of this node's networks (default: the range that satld used before; at the first start, 10.88.0.0/16, or a free range if the host already uses that one)")
	f.StringVar(&c.OverlayPool, "overlay-pool", c.OverlayPool, "address range (`CIDR`) of overlay networks; only used at the first start, which creates the cluster (default: 10.0.0.0/8, or another if the host uses 10.89.0.0/16)")
	f.IntVar(&c.MTU, "mtu", c.MTU, "MTU of the default network in `bytes` (default: that of the default route, at most 1500)")
	f.StringVar(&c.Redirect, "redirect", c.Redirect, "packet `filter` for published ports: nft (Linux), pf (FreeBSD) or off; pf-check checks the rules without loading them")
	f.StringVar(&c.MetricsAddr, "metrics-addr", c.MetricsAddr, "serve Prometheus metrics on `host:port` (default: off)")
	f.StringVar(&c.DashboardAddr, "dashboard-addr", c.DashboardAddr, "serve the read-only dashboard on `host:port` (default: off)")
	f.StringVar(&c.DashboardPasswordFile, passwordFlag, c.DashboardPasswordFile, "`path` of a file with the dashboard's password; the output and errors of tasks are shown only with one (default: none)")
	f.StringVar(&c.AppsAddr, "apps-addr", c.AppsAddr, "serve the health of applications and published ports to load balancers on `host:port` (default: off)")
	f.StringVar(&c.GatewayHTTPAddr, gatewayHTTPFlag, c.GatewayHTTPAddr, "serve the routes of services over HTTP on `address:port`, or off")
	f.StringVar(&c.GatewayHTTPSAddr, gatewayHTTPSFlag, c.GatewayHTTPSAddr, "serve the routes of services over HTTPS on `address:port`, or off")
	f.StringSliceVar(&c.GatewayTrustedProxies, "gateway-trusted-proxies", c.GatewayTrustedProxies, "`addresses` or networks of load balancers that may tell the gateway the address and scheme of their clients, separated by commas")
	f.StringVar(&c.ACMEDirectory, "acme-directory", c.ACMEDirectory, "`URL` of the CA that signs the public host names of routes, or off; set the same value on all managers")
	f.Var(&c.ShutdownTimeout, timeoutFlag, "`time` in which the node stops all containers when its machine shuts down")
	f.Var(&c.ShutdownNotice, noticeFlag, "`time` that load balancers get to notice a shutdown before anything stops; at most half of --shutdown-timeout")
	f.StringVar(&c.ZFSRoot, "zfs-root", c.ZFSRoot, "ZFS `dataset` for images, container roots and volumes, or off for plain copies (FreeBSD; default: the dataset mounted at --state-dir)")
	f.StringSliceVar(&c.RegistryMirrors, "registry-mirrors", c.RegistryMirrors, "`URLs` of mirrors to ask before Docker Hub, separated by commas")
	f.StringSliceVar(&c.InsecureRegistries, "insecure-registries", c.InsecureRegistries, "`registries` that may use plain HTTP or an unverified certificate, as host[:port] or CIDR, separated by commas")
	f.StringVar(&c.RegistryCerts, "registry-certs", c.RegistryCerts, "`directory` with certificates for registries: HOST[:PORT]/ca.crt, client.cert and client.key")
	f.StringVar(&c.LogLevel, "log-level", c.LogLevel, "minimum `level` to log: debug, info, warn or error")
	f.BoolVar(&c.ForceNewCluster, "force-new-cluster", false, "recover a cluster that has lost the majority of its managers: this node becomes its only manager")
	f.StringVar(&c.LogFormat, "log-format", c.LogFormat, "log `format`: text or json")
	f.BoolVar(&c.KeepImages, "keep-images", c.KeepImages, "do not delete unused images and build cache when disk space gets short")
	f.BoolVar(&c.JSONLogs, "json-logs", c.JSONLogs, "also write the output of containers in Docker's format json-file, for log shippers, to json-logs in --state-dir")
	f.BoolVar(&c.StartInactive, "start-inactive", c.StartInactive, "start outside a cluster, as dockerd does; has no effect after swarm init or swarm join, or once the node's cluster has other nodes, services or other objects that you created")
	f.StringVar(&c.EngineVersion, "engine-version", c.EngineVersion, "`version` of the engine to report to Docker's clients, such as 28.5.2, for those that refuse a low one (default: satld's own)")
	c.NodeHealth.register(f)
	f.StringVar(&c.LogOutput, "log-output", c.LogOutput, "log `destination`: stderr, stdout or syslog")
}

// load returns the validated configuration from the command line and the file. The arguments that are
// not flags are stored in operands, and more of them are an error.
func load(goos string, args []string, operands ...*string) (Config, error) {
	c := defaults(goos)
	if goos == "linux" {
		c.Runtime = jail.LinuxRuntime()
	}
	var file string
	parse := func() (*pflag.FlagSet, error) { // a set that has parsed a list before would append to it
		flags := pflag.NewFlagSet("satld", pflag.ContinueOnError)
		flags.SetOutput(io.Discard)
		satlFlags(flags)
		flags.StringVar(&file, "config", "", "")
		c.register(flags)
		return flags, flags.Parse(args)
	}
	flags, err := parse()
	if err != nil {
		return c, usageError{err}
	}
	if flags.NArg() > len(operands) {
		return c, usageError{fmt.Errorf("unexpected argument %q", flags.Arg(len(operands)))}
	}
	for i, to := range operands {
		*to = flags.Arg(i)
	}
	path := cmp.Or(file, defaultConfigFile(goos))
	required := path != defaultConfigFile(goos)
	keys, err := c.readFile(path)
	if err != nil && (required || !errors.Is(err, fs.ErrNotExist)) {
		return c, err
	}
	// Parse the flags again, because the file has replaced their values.
	if _, err := parse(); err != nil {
		return c, usageError{err}
	}
	if last := len(c.NetworkName) - 1; goos == "freebsd" && last >= 0 && !strings.ContainsRune("0123456789", rune(c.NetworkName[last])) {
		c.NetworkName += "0"
	}
	c.file = newConfigFile(path, keys, flags.Changed)
	return c, c.file.attribute(c.check())
}

var (
	networkName   = regexp.MustCompile(`^[a-z][a-z0-9_-]{0,14}$`)
	interfaceName = regexp.MustCompile(`^[\w.@+*-]{1,15}$`) // nft(8) takes * as a wildcard
	engineVersion = regexp.MustCompile(`^\d{1,4}\.\d{1,4}\.\d{1,4}$`)
)

// check returns an error that names the flag of the first invalid value.
func (c Config) check() error {
	_, registryErr := c.registries()
	return cmp.Or(c.checkHost(), c.checkCgroupParent(), c.checkPools(), c.checkNetworks(), c.checkAddresses(), c.checkDashboard(), c.checkGateway(), c.checkCluster(), c.checkLog(), c.checkShutdown(), c.NodeHealth.check(), registryErr)
}

// invalid returns the error for an invalid value of a flag.
func invalid(flag, value, why string) error {
	return usageError{invalidValue{flag, strconv.Quote(value), why}}
}

// checkHost checks the paths, the engine's version, the runtime and the ZFS dataset.
func (c Config) checkHost() error {
	if !filepath.IsAbs(c.Socket) {
		return invalid("socket", c.Socket, "must be an absolute path")
	}
	if len(c.Socket) > 100 {
		return invalid("socket", c.Socket, "is too long for a unix socket (at most 100 characters)")
	}
	if !filepath.IsAbs(c.StateDir) || filepath.Clean(c.StateDir) == "/" {
		return invalid("state-dir", c.StateDir, "must be an absolute path below /")
	}
	for _, p := range [][2]string{{"socket", c.Socket}, {"state-dir", c.StateDir}, {"runtime", c.Runtime}} {
		if strings.ContainsRune(p[1], 0) {
			return invalid(p[0], p[1], "must not contain a NUL character")
		}
	}
	if _, name := filepath.Split(c.Socket); name == "" || name == "." || name == ".." {
		return invalid("socket", c.Socket, "must name a file, not a directory")
	}
	if strings.HasPrefix(filepath.Clean(c.StateDir)+"/", filepath.Clean(c.Socket)+"/") {
		return invalid("socket", c.Socket, "must not be --state-dir or a directory above it")
	}
	if c.SocketGroup != "" {
		if _, err := api.GroupID(c.SocketGroup); err != nil {
			return invalid("socket-group", c.SocketGroup, err.Error())
		}
	}
	if c.EngineVersion != "" && !engineVersion.MatchString(c.EngineVersion) {
		return invalid("engine-version", c.EngineVersion, "must be three numbers, such as 28.5.2")
	}
	if c.Runtime == "" {
		return invalid("runtime", c.Runtime, "must name the container runtime")
	}
	if c.ZFSRoot == "" {
		return nil
	}
	if platform.OS != "freebsd" {
		return invalid("zfs-root", c.ZFSRoot, "is for FreeBSD only")
	}
	if err := zfs.CheckRoot(c.ZFSRoot); err != nil && c.ZFSRoot != image.ZFSOff {
		return invalid("zfs-root", c.ZFSRoot, "must be a dataset name such as zroot/satl, or off")
	}
	return nil
}

// pools returns the configured address ranges. One that is not set, or malformed, is invalid.
func (c Config) pools() (own, overlay netip.Prefix) {
	own, _ = netip.ParsePrefix(c.NetworkPool)
	overlay, _ = netip.ParsePrefix(c.OverlayPool)
	return own, overlay
}

// checkPools checks the address ranges.
func (c Config) checkPools() error {
	valid := func(p netip.Prefix, longest int) bool {
		return p.Addr().Is4() && p.Bits() >= 8 && p.Bits() <= longest && p.Masked() == p
	}
	switch own, overlay := c.pools(); {
	case c.NetworkPool != "" && !valid(own, 28):
		return invalid("network-pool", c.NetworkPool, "must be an IPv4 network such as 10.88.0.0/16, from /8 to /28")
	case own.Addr().IsLoopback():
		return invalid("network-pool", c.NetworkPool, "must not be inside the loopback network")
	case c.OverlayPool != "" && !valid(overlay, 20):
		return invalid("overlay-pool", c.OverlayPool, "must be an IPv4 network such as 10.0.0.0/8, from /8 to /20")
	case overlay.Bits() >= own.Bits() && overlay.Overlaps(own):
		return invalid("overlay-pool", c.OverlayPool, "must not be inside --network-pool "+c.NetworkPool)
	}
	return nil
}

// checkNetworks checks the interfaces and the packet filter.
func (c Config) checkNetworks() error {
	if !networkName.MatchString(c.NetworkName) {
		return invalid("network-name", c.NetworkName, "must be at most 15 characters of a-z, 0-9, _ and -, and start with a letter")
	}
	if c.MTU != 0 && (c.MTU < network.MinMTU || c.MTU > network.MaxMTU) {
		return invalid("mtu", strconv.Itoa(c.MTU), fmt.Sprintf("must be from %d to %d, or 0 to follow the default route", network.MinMTU, network.MaxMTU))
	}
	if c.EgressIf != "" && !interfaceName.MatchString(c.EgressIf) {
		return invalid("egress-if", c.EgressIf, "must be the name of one network interface, of at most 15 characters")
	}
	switch c.Redirect {
	case "pf", pfCheck, "nft", "off":
	default:
		return invalid("redirect", c.Redirect, "must be pf, pf-check, nft or off")
	}
	if want := defaults(platform.OS).Redirect; c.Redirect != "off" && c.Redirect != want && c.Redirect != want+"-check" {
		return invalid("redirect", c.Redirect, "is not available on this platform: use "+want+" or off")
	}
	return nil
}

// checkCluster checks what other nodes see of this one.
func (c Config) checkCluster() error {
	if c.CertValidity < duration(time.Minute) {
		return invalid("cert-validity", c.CertValidity.String(), "must be at least 1h")
	}
	if c.KeyRotation < duration(time.Second) {
		return invalid("key-rotation", c.KeyRotation.String(), "must be at least 1s")
	}
	if c.KeySettle < 0 {
		return invalid("key-settle", c.KeySettle.String(), "must not be negative")
	}
	if c.WorkloadLimit < limits.MinWorkload || c.WorkloadLimit > limits.MaxWorkload {
		return invalid("workload-limit", c.WorkloadLimit.String(), fmt.Sprintf("must be from %v to %v", byteSize(limits.MinWorkload), byteSize(limits.MaxWorkload)))
	}
	if strings.ContainsFunc(c.NodeName, func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsPrint(r) }) {
		return invalid("node-name", c.NodeName, "must not contain spaces")
	}
	return nil
}

// registries returns the settings for image registries.
func (c Config) registries() (registries.Config, error) {
	cfg := registries.Config{CertsDir: c.RegistryCerts}
	if !filepath.IsAbs(c.RegistryCerts) || strings.ContainsRune(c.RegistryCerts, 0) {
		return cfg, invalid("registry-certs", c.RegistryCerts, "must be an absolute path")
	}
	for _, text := range c.RegistryMirrors {
		m, err := registries.ParseMirror(text)
		if err != nil {
			return cfg, invalid("registry-mirrors", text, err.Error())
		}
		cfg.Mirrors = append(cfg.Mirrors, m)
	}
	for _, text := range c.InsecureRegistries {
		i, err := registries.ParseInsecure(text)
		if err != nil {
			return cfg, invalid("insecure-registries", text, err.Error())
		}
		cfg.Insecure = append(cfg.Insecure, i)
	}
	return cfg, nil
}

// keyRotation returns when the keys of encrypted networks are replaced.
func (c Config) keyRotation() wireguard.Rotation {
	return wireguard.Rotation{Every: time.Duration(c.KeyRotation), Settle: time.Duration(c.KeySettle)}
}

func (c Config) checkLog() error {
	if _, err := logLevel(c.LogLevel); err != nil {
		return invalid("log-level", c.LogLevel, "must be debug, info, warn or error")
	}
	if c.LogFormat != "text" && c.LogFormat != "json" {
		return invalid("log-format", c.LogFormat, "must be text or json")
	}
	if !slices.Contains([]string{outputStderr, outputStdout, outputSyslog}, c.LogOutput) {
		return invalid("log-output", c.LogOutput, "must be stderr, stdout or syslog")
	}
	return nil
}

func logLevel(s string) (slog.Level, error) {
	var l slog.Level
	err := l.UnmarshalText([]byte(s))
	return l, err
}

// usageError is an invalid command line or configuration. The exit status is 2.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

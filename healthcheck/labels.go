// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"cmp"
	"fmt"
	"maps"
	"net/textproto"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"satld/healthcheck/probe"
	"satld/internal/model/policy"
)

// Container labels for what Docker's Healthcheck has no field for. They are
// part of the task's spec, so that changing one redeploys the service.
const (
	LabelPrefix = "satl.health."

	labelHTTP        = LabelPrefix + "http"
	labelPort        = LabelPrefix + "http.port"
	labelPass        = LabelPrefix + "http.pass"
	labelHeader      = LabelPrefix + "http.header." // + name
	labelBody        = LabelPrefix + "http.body"
	labelBodyRegex   = LabelPrefix + "http.body-regex"
	labelHTTPS       = LabelPrefix + "https"
	labelGRPC        = LabelPrefix + "grpc"
	labelGRPCService = LabelPrefix + "grpc.service"
	labelGRPCTLS     = LabelPrefix + "grpc.tls"
	labelCA          = LabelPrefix + "tls.ca"
	labelServerName  = LabelPrefix + "tls.server-name"
	labelTCP         = LabelPrefix + "tcp"
	labelFile        = LabelPrefix + "file"
	labelFirst       = LabelPrefix + "first"
	labelUnroute     = LabelPrefix + "unroute-after"
	labelReplace     = LabelPrefix + "replace-after"
	labelReturn      = LabelPrefix + "return-after"
	labelStartLimit  = LabelPrefix + "start-limit"
	labelProfile     = LabelPrefix + "profile"
	labelAction      = LabelPrefix + "action"

	// LabelInherit lets a service use the HEALTHCHECK of its image: "true". With "auto" it does so only if the image has
	// one, and the service has no other probe. "docker" is like "auto", but with Docker's default times.
	LabelInherit = LabelPrefix + "inherit"
)

// aliases are other names for the labels below satl.health.http. One that ends
// in a dot is a prefix. Other labels need none.
var aliases = map[string]string{
	LabelPrefix + "port":  labelPort,
	LabelPrefix + "pass":  labelPass,
	"satl.health.header.": labelHeader,

	labelHTTPS + ".port":       labelPort,
	labelHTTPS + ".pass":       labelPass,
	labelHTTPS + ".header.":    labelHeader,
	labelHTTPS + ".body":       labelBody,
	labelHTTPS + ".body-regex": labelBodyRegex,
}

// IsLabel reports whether label is one that this package reads.
func IsLabel(label string) bool {
	name := canonical(label)
	return setters[name] != nil || strings.HasPrefix(name, labelHeader)
}

// Labels returns the names of the labels that this package reads, sorted. One that ends in a dot is a prefix.
func Labels() []string {
	names := slices.AppendSeq(slices.AppendSeq([]string{labelHeader}, maps.Keys(setters)), maps.Keys(aliases))
	slices.Sort(names)
	return names
}

// threshold is a number of failures in a row: a count, or the time they cover.
type threshold struct {
	failures int
	cover    time.Duration
}

// count returns the threshold as a number of failures, with one probe per interval.
// For a time, that is no fewer than minimum.
func (t threshold) count(interval time.Duration, minimum int) int {
	if t.cover > 0 {
		whole := t.cover / interval
		if t.cover%interval != 0 {
			whole++
		}
		return max(int(whole), minimum)
	}
	return t.failures
}

// labelled has the values of the labels. Each is valid by itself, but they may
// contradict each other or the healthcheck.
type labelled struct {
	any       string // one of the labels, "" if there are none
	kind      Kind
	kindLabel string // the label that names the probe, "" if none does

	path    string
	port    uint16
	pass    probe.Codes
	header  []probe.Header
	body    probe.Condition
	service string
	grpcTLS bool
	tls     probe.TLS

	inherit      bool
	optional     bool // it inherits only if there is something to inherit
	imagePending bool // the command and the timings are those of an image that is not known

	first       *time.Duration
	unroute     *threshold
	replace     *threshold
	startLimit  time.Duration
	returnAfter int
	profile     Profile
	action      Action
	hasAction   bool // a label names the action
}

// parseLabels reads the labels below LabelPrefix. It refuses unknown ones, and
// options that the kind of probe does not take. err is a *FieldError.
func parseLabels(labels map[string]string) (labelled, error) {
	var l labelled
	given := make(map[string]string) // the label as given, by its canonical name
	for _, label := range slices.Sorted(maps.Keys(labels)) {
		if !strings.HasPrefix(label, LabelPrefix) || label == LabelRequires { // not of the probe
			continue
		}
		if label != LabelInherit { // which needs no other probe
			l.any = cmp.Or(l.any, label)
		}
		name := canonical(label)
		if other, twice := given[name]; twice {
			return labelled{}, fieldError(label, "duplicates %s", other)
		}
		given[name] = label
		if problem := l.set(name, label, labels[label]); problem != "" {
			return labelled{}, &FieldError{label, problem}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if err := l.checkOption(name, given[name]); err != nil {
			return labelled{}, err
		}
	}
	if l.optional && l.kindLabel != "" {
		l.inherit, l.optional = false, false
	}
	if l.inherit && l.kindLabel != "" {
		return labelled{}, fieldError(LabelInherit, "contradicts %s: a task has one probe", l.kindLabel)
	}
	return l, nil
}

// canonical returns the one name of a label that has several: aliases are
// resolved, and the name of a header field is written as it is sent.
func canonical(label string) string {
	if name, ok := aliases[label]; ok {
		return name
	}
	for short, long := range aliases {
		if rest, ok := strings.CutPrefix(label, short); ok && strings.HasSuffix(short, ".") {
			label = long + rest
		}
	}
	if name, ok := strings.CutPrefix(label, labelHeader); ok {
		return labelHeader + textproto.CanonicalMIMEHeaderKey(name)
	}
	return label
}

// set applies one label, which has the canonical name name. It returns what is
// wrong with it, or "".
func (l *labelled) set(name, label, value string) (problem string) {
	if header, ok := strings.CutPrefix(name, labelHeader); ok {
		return l.setHeader(header, value)
	}
	if set := setters[name]; set != nil {
		return set(l, label, value)
	}
	return "is unknown"
}

// setters has a function for each label but labelHeader. It applies the value, and
// returns what is wrong with it, or "". label is the label's name as given.
var setters = map[string]func(l *labelled, label, value string) (problem string){
	labelHTTP:  kindWithPath(HTTP),
	labelHTTPS: kindWithPath(HTTPS),
	labelFile:  kindWithPath(File),
	labelTCP:   kindWithPort(TCP),
	labelGRPC:  kindWithPort(GRPC),
	labelBody: func(l *labelled, _, value string) string {
		l.body.Text = value
		return textProblem(value)
	},
	labelBodyRegex: func(l *labelled, _, value string) (problem string) {
		l.body.Pattern, problem = parsePattern(value)
		return problem
	},
	labelGRPCService: func(l *labelled, _, value string) string {
		if l.service = value; value == "" { // the protocol's name for the whole server
			return ""
		}
		return textProblem(value)
	},
	labelGRPCTLS: func(l *labelled, _, value string) (problem string) {
		l.grpcTLS, problem = parseBool(value)
		return problem
	},
	labelCA: func(l *labelled, _, value string) string {
		l.tls.CA = value
		return pathProblem(value)
	},
	labelServerName: func(l *labelled, _, value string) string {
		l.tls.ServerName = value
		return serverNameProblem(value)
	},
	LabelInherit: func(l *labelled, _, value string) (problem string) {
		if value == inheritAuto || value == inheritDocker {
			l.inherit, l.optional = true, true
			return ""
		}
		l.inherit, problem = parseBool(value)
		return problem
	},
	labelPort: func(l *labelled, _, value string) string { return l.setPort(value) },
	labelPass: func(l *labelled, _, value string) string {
		codes, err := probe.ParseCodes(value)
		if err != nil {
			return fmt.Sprintf("must be a list such as 200-399,418: %v", err)
		}
		l.pass = codes
		return ""
	},
	labelFirst: func(l *labelled, _, value string) string {
		first, ok := parseTime(value)
		if !ok || first != 0 && first < MinDuration {
			return "must be a duration such as 10s or 5m" + not(value)
		}
		l.first = &first
		return ""
	},
	labelUnroute: func(l *labelled, _, value string) (problem string) {
		l.unroute, problem = parseThreshold(value)
		return problem
	},
	labelReplace: func(l *labelled, _, value string) (problem string) {
		l.replace, problem = parseThreshold(value)
		return problem
	},
	labelReturn: func(l *labelled, _, value string) (problem string) {
		l.returnAfter, problem = parseCount(value)
		return problem
	},
	labelStartLimit: func(l *labelled, _, value string) (problem string) {
		l.startLimit, problem = parsePositive(value)
		return problem
	},
	labelProfile: func(l *labelled, _, value string) string {
		if value == "false" { // YAML's reading of an unquoted off
			value = Off.String()
		}
		i := slices.Index(profiles, value)
		if i < 0 {
			return "must be one of " + strings.Join(profiles, ", ") + not(value)
		}
		l.profile = Profile(i)
		return ""
	},
	labelAction: func(l *labelled, _, value string) string {
		i := slices.Index(actions, value)
		if i < 0 {
			return "must be one of " + strings.Join(actions, ", ") + not(value)
		}
		l.action, l.hasAction = Action(i), true
		return ""
	},
}

// kindWithPath returns the setter of a label that selects a kind of probe, and has its path.
func kindWithPath(kind Kind) func(l *labelled, label, value string) string {
	return func(l *labelled, label, value string) string {
		l.path = value
		return cmp.Or(l.setKind(kind, label), pathProblem(value))
	}
}

// kindWithPort returns the setter of a label that selects a kind of probe, and has its port.
func kindWithPort(kind Kind) func(l *labelled, label, value string) string {
	return func(l *labelled, label, value string) string {
		return cmp.Or(l.setKind(kind, label), l.setPort(value))
	}
}

// setKind sets the kind of probe, which only one label may do.
func (l *labelled) setKind(kind Kind, label string) (problem string) {
	if l.kindLabel != "" {
		return fmt.Sprintf("contradicts %s: a task has one probe", l.kindLabel)
	}
	l.kind, l.kindLabel = kind, label
	return ""
}

func (l *labelled) setPort(value string) (problem string) {
	port, err := strconv.ParseUint(value, 10, 16)
	if err != nil || port == 0 {
		return "must be a port from 1 to 65535" + not(value)
	}
	l.port = uint16(port)
	return ""
}

// reserved are header fields that say where a message ends or what the
// connection speaks. Only the probe may set them.
var reserved = []string{"Connection", "Content-Length", "Expect", "Keep-Alive", "Proxy-Connection", "Te", "Trailer", "Transfer-Encoding", "Upgrade"}

// setHeader adds a header field. The problem does not quote the value, which
// may be a secret.
func (l *labelled) setHeader(name, value string) (problem string) {
	switch {
	case !httpguts.ValidHeaderFieldName(name):
		return "names no header field"
	case slices.Contains(reserved, name):
		return "cannot be set: it belongs to the probe itself"
	case strings.ContainsFunc(value, func(r rune) bool { return r < ' ' || r > '~' }),
		value != strings.TrimSpace(value),
		name == "Host" && (value == "" || strings.ContainsAny(value, " /")):
		return "has a value that cannot be sent"
	}
	l.header = append(l.header, probe.Header{Name: name, Value: value})
	return ""
}

// pathProblem returns what is wrong with an HTTP request target or the path of
// a file in the container, or "".
func pathProblem(path string) string {
	switch {
	case !strings.HasPrefix(path, "/"):
		return "must start with /"
	case strings.Contains(path, " "):
		return "cannot contain spaces"
	case strings.ContainsFunc(path, func(r rune) bool { return r < ' ' || r > '~' || r == '#' }):
		return "cannot contain #, or anything but printable ASCII"
	}
	return ""
}

// parseThreshold reads a count of failures, or the time that they cover.
func parseThreshold(value string) (t *threshold, problem string) {
	if n, err := strconv.ParseInt(value, 10, 32); err == nil && n >= 1 {
		return &threshold{failures: int(n)}, ""
	}
	if d, err := time.ParseDuration(value); err == nil && d >= MinDuration {
		return &threshold{cover: d}, ""
	}
	return nil, "must be a number of failures, at least 1, or a duration such as 5m" + not(value)
}

// parseTime reads a duration. A bare number is in seconds.
func parseTime(value string) (d time.Duration, ok bool) {
	if n, err := strconv.ParseUint(value, 10, 31); err == nil {
		return time.Duration(n) * time.Second, true
	}
	d, err := time.ParseDuration(value)
	return d, err == nil && d >= 0
}

// not returns the end of a problem's text, which quotes the beginning of value.
func not(value string) string {
	return fmt.Sprintf(", not %+q", value[:min(64, len(value))])
}

// Service labels that nodes read from their tasks, besides LabelDrain.
const (
	// LabelFailOpen sends traffic to all running tasks while none is healthy: "true".
	LabelFailOpen = "satl.traffic.fail-open"
	// LabelEject moves traffic away from a failing task before its verdict: "true". The same label of the cluster is the default.
	LabelEject = policy.LabelEject
	// LabelAppHealth keeps a service's published ports from the nodes on which its application is unhealthy: "true".
	LabelAppHealth = "satl.traffic.app-health"
	// LabelKeepConnections leaves a withdrawn task its open connections and its address: "true".
	LabelKeepConnections = "satl.traffic.keep-connections"
	// LabelNotReady makes names resolve to tasks that do not serve, too: "true".
	LabelNotReady = "satl.dns.not-ready"
	// LabelReplaceParallelism limits how many unhealthy tasks are replaced at a time.
	LabelReplaceParallelism = "satl.health.replace-parallelism"
)

// LiveLabels returns the service labels whose changes apply to running tasks.
func LiveLabels() []string {
	return []string{LabelAppHealth, LabelDrain, LabelEject, LabelFailOpen, LabelKeepConnections, LabelNotReady, LabelReplaceParallelism, LabelRequires, policy.Label}
}

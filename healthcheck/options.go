// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"regexp/syntax"
	"strings"

	"satld/healthcheck/probe"
)

// This file has the options of the kinds of probes: which kind takes which, and their values.

// options lists the labels that only some kinds of probes take, by their prefix.
var options = []struct {
	prefix  string
	applies func(l labelled) bool
	needs   string
}{
	{labelHTTPS + ".", func(l labelled) bool { return l.kind == HTTPS }, labelHTTPS},
	{labelHTTP + ".", func(l labelled) bool { return l.kind.isHTTP() }, labelHTTP + " or " + labelHTTPS},
	{labelGRPC + ".", func(l labelled) bool { return l.kind == GRPC }, labelGRPC},
	{LabelPrefix + "tls.", labelled.secure, labelHTTPS + ", or " + labelGRPC + " with " + labelGRPCTLS + "=true"},
}

// secure reports whether the probe uses TLS.
func (l labelled) secure() bool { return l.kind == HTTPS || l.kind == GRPC && l.grpcTLS }

// checkOption returns an error if the probe does not take a label, whose canonical name is name.
func (l labelled) checkOption(name, label string) error {
	for _, o := range options {
		switch {
		case !strings.HasPrefix(name, o.prefix) && !strings.HasPrefix(label, o.prefix), o.applies(l):
		case l.kindLabel != "":
			return fieldError(label, "needs %s, but the probe is %s", o.needs, l.kindLabel)
		default:
			return fieldError(label, "needs %s", o.needs)
		}
	}
	return nil
}

// tlsSettings returns how the probe secures its connection, nil if it does not. The default
// server name is that of the Host header.
func (l labelled) tlsSettings() *probe.TLS {
	if !l.secure() {
		return nil
	}
	c := l.tls
	for _, h := range l.header {
		if h.Name == "Host" {
			c.ServerName = cmp.Or(c.ServerName, strings.Trim(portSuffix.ReplaceAllString(h.Value, ""), "[]"))
		}
	}
	return &c
}

var (
	portSuffix = regexp.MustCompile(`:\d*$`)
	hostName   = regexp.MustCompile(`^[\w-]+(\.[\w-]+)*\.?$`)
)

// serverNameProblem returns what is wrong with the name of a TLS server, or "".
func serverNameProblem(name string) string {
	if addr, err := netip.ParseAddr(name); err == nil && addr.Zone() == "" || len(name) <= 253 && hostName.MatchString(name) {
		return ""
	}
	return "must be a host name or an IP address, without a port" + not(name)
}

// Limits of the labels with free text.
const (
	maxText = 1024 // bytes
	// maxPatternSize is the most instructions of a regular expression. The time of a match is
	// at most proportional to this number times probe.MaxMatch.
	maxPatternSize = 500
)

// textProblem returns what is wrong with a text to send or look for, or "".
func textProblem(text string) string {
	if text == "" || len(text) > maxText || strings.ToValidUTF8(text, "") != text {
		return fmt.Sprintf("must be 1 to %d bytes of UTF-8", maxText)
	}
	return ""
}

// parsePattern compiles a regular expression for a body.
func parsePattern(text string) (pattern *regexp.Regexp, problem string) {
	if problem := textProblem(text); problem != "" {
		return nil, problem
	}
	parsed, err := syntax.Parse(text, syntax.Perl)
	if err == nil {
		if program, err := syntax.Compile(parsed.Simplify()); err != nil || len(program.Inst) > maxPatternSize {
			return nil, fmt.Sprintf("is too complex: it compiles to more than %d instructions; use * or + instead of large counts", maxPatternSize)
		}
		pattern, err = regexp.Compile(text)
	}
	if err != nil {
		return nil, fmt.Sprintf("must be a regular expression in RE2 syntax: %v", err)
	}
	return pattern, ""
}

// parseBool reads true or false.
func parseBool(value string) (on bool, problem string) {
	if value != "true" && value != "false" {
		return false, "must be true or false" + not(value)
	}
	return value == "true", ""
}

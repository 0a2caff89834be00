// SPDX-License-Identifier: BSD-2-Clause

package freebsd

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/swarm"
)

var update = flag.Bool("update", false, "update the golden files")

// TestCommandLines compares the commands that change the host during the life
// of a service with one task, and pf's rules meanwhile, with golden files.
func TestCommandLines(t *testing.T) {
	t.Parallel()
	r := newHost(t)
	r.Sysctl("kern.racct.enable", "1")
	r.startWithImages()
	r.createWeb("--label", "satl.dns.vip=true", "--limit-cpu", "0.5", "--limit-memory", "64m", "--mount", "type=tmpfs,destination=/scratch,tmpfs-size=1m", "--container-label", "satl.jail.allow.mlock=true")
	task := r.awaitRunning("web", 1)[0]
	r.awaitPool(webTable, []string{r.addrOf(task)})
	r.eventually("the virtual IP has its endpoint", func() bool { return strings.Count(r.pfState(), r.addrOf(task)+"\n") == 2 })
	names := r.names()
	names[r.jailOf(task)], names[task.Status.ContainerStatus.ContainerID] = "TASK", "CONTAINER"
	rules := r.pfState()
	config, err := os.ReadFile(r.bundleFile(task, "config.json"))
	if err != nil {
		t.Fatal(err)
	}
	r.docker("service", "rm", "web")
	r.eventually("the jail is gone", func() bool { live, dying := r.Jails(); return len(live)+len(dying) == 0 })
	r.eventually("the pool is gone", func() bool { _, ok := r.Table(r.redirectAnchor(), webTable); return !ok })
	r.eventually("links, mounts and limits are gone", func() bool {
		return !slices.ContainsFunc(r.Leftovers(), func(l string) bool { return !strings.HasPrefix(l, "anchor ") && !bridge(l) })
	})
	r.eventually("all commands have ended", func() bool {
		return !slices.ContainsFunc(changes(r.Calls()), func(line string) bool { return strings.HasSuffix(line, "# exit -1") })
	})
	r.golden("pf.txt", rules, names)
	r.golden("config.json", pretty(t, config), names)
	// Commands for pf run concurrently with the others, so compare them separately.
	var filter, rest []call
	for _, c := range r.Calls() {
		switch {
		case c.Tool != "pfctl":
			rest = append(rest, c)
		case c.Stdin != "" && slices.Contains(c.Args, "-f") && !strings.Contains(c.Stdin, "10.89.0.0/20"):
			// The ingress network is created while satld starts, before or after the first rules are loaded.
		default:
			filter = append(filter, c)
		}
	}
	r.golden("commands.txt", strings.Join(slices.Concat(changes(rest), []string{""}, changes(filter)), "\n")+"\n", names)
}

// bridge reports whether a leftover is the bridge of a network, satl0 or that
// of an overlay, which exists as long as the network.
func bridge(left string) bool {
	return left == "interface satl0" || strings.HasPrefix(left, "interface sb")
}

// bundleFile returns the path of a file in a task's bundle.
func (r *testHost) bundleFile(task swarm.Task, name string) string {
	return filepath.Join(r.state, "jail", "containers", r.jailOf(task), name)
}

// changes returns the commands that change something, in order. It omits
// queries, and what depends on when the virtual addresses change: their own commands and
// rules, and whether endpoints get into a table with its anchor or by themselves.
func changes(calls []call) (lines []string) {
	loaded := make(map[string]string)
	for _, c := range calls {
		line := c.String()
		verb := func(words ...string) bool {
			return slices.ContainsFunc(words, func(w string) bool { return slices.Contains(c.Args, w) })
		}
		switch c.Tool {
		case "jls", "ps", "netstat", "kldstat", "arp":
			continue
		case "sysctl":
			if !strings.Contains(line, "=") {
				continue
			}
		case "mount":
			if verb("-p") {
				continue
			}
		case "rctl":
			if !verb("-a", "-r") {
				continue
			}
		case "ifconfig":
			looks := len(c.Args) == 3 && c.Args[0] == "-j" // shows an interface of a jail
			if len(c.Args) < 2 || c.Args[0] == "-g" || looks || verb("down") {
				continue
			}
		case "devfs":
			if verb("show", "showsets") {
				continue
			}
		case "route":
			if verb("get") {
				continue
			}
		case "ocijail":
			if verb("exec", "state", "list", "--version") { // exec runs probes, whose number varies
				continue
			}
		case "pfctl":
			if verb("show", "replace") || strings.Contains(line, "satl_v") || slices.ContainsFunc(c.Args, func(a string) bool { return a == "-s" || strings.HasPrefix(a, "-s") }) {
				continue
			}
			if c.Stdin != "" || verb("-f") {
				text := virtualRules.ReplaceAllString(endpoints.ReplaceAllString(c.Stdin, "$1"), "")
				if loaded[line] == text {
					continue
				}
				loaded[line] = text
				line += " <<END\n" + text + "END"
			}
		}
		if c.Exit != 0 {
			line += fmt.Sprintf("   # exit %d", c.Exit)
		}
		lines = append(lines, line)
	}
	return lines
}

// names maps strings that differ from run to run to their placeholders in
// golden files.
func (r *testHost) names() map[string]string {
	return map[string]string{r.dir: "DIR", r.Bin: "BIN"}
}

var (
	endpoints    = regexp.MustCompile(`(table <satl_[pc][^>]*> persist) \{[^}]*\}`)
	virtualRules = regexp.MustCompile(`(?m)^.*<satl_v.*\n`)
	virtualPools = regexp.MustCompile(`(satl_v[ae]_)[0-9a-f]{16}`)
	markOf       = regexp.MustCompile(`satl[0-9a-f]{8}g`)
	links        = regexp.MustCompile(`\b(sv|se)[0-9a-f]{12,13}\b`)
	bridges      = regexp.MustCompile(`sb[0-9a-f]{10}\b`)
	portGroups   = regexp.MustCompile(`\bsp[0-9a-f]{12}g\b`)
	ingress      = regexp.MustCompile(`(-j TASK \S+ inet )10\.89\.\d+\.\d+`)
	units        = regexp.MustCompile(`\b(bridge|epair)(\d+)([ab]?)\b`)
	macs         = regexp.MustCompile(`02:42(:[0-9a-f]{2}){4}`)
	longID       = regexp.MustCompile(`\b[0-9a-z]{25}\b`)
	bigTime      = regexp.MustCompile(`\b1[0-9]{12,18}\b`)
)

// golden compares a text with a file in testdata, after replacing what differs
// from run to run.
func (r *testHost) golden(file, got string, names map[string]string) {
	r.t.Helper()
	if m := markOf.FindString(got); m != "" {
		got = strings.ReplaceAll(got, strings.TrimSuffix(strings.TrimPrefix(m, "satl"), "g"), "MARK")
	}
	if i := strings.Index(got, "# satl/nat_"); i >= 0 {
		mark, _, _ := strings.Cut(got[i+len("# satl/nat_"):], "\n")
		got = strings.ReplaceAll(got, mark, "MARK")
	}
	for name, as := range names {
		got = strings.ReplaceAll(got, name, as)
		if len(name) == 64 { // a container ID, whose short form is a hostname
			got = strings.ReplaceAll(got, name[:12], as+"12")
		}
	}
	numbers := make(map[string]string)
	number := func(kind string) func(string) string {
		return func(s string) string {
			if numbers[s] == "" {
				numbers[s] = fmt.Sprintf("%s%d", kind, len(numbers)+1)
			}
			return numbers[s]
		}
	}
	got = virtualPools.ReplaceAllString(got, "${1}POOL")
	got = bridges.ReplaceAllString(got, "sbBRIDGE")
	got = portGroups.ReplaceAllString(got, "spPORTS")
	got = links.ReplaceAllStringFunc(got, func(s string) string { return s[:2] + "LINK" })
	got = units.ReplaceAllString(got, "${1}N${3}")
	got = ingress.ReplaceAllString(got, "${1}INGRESS")
	got = macs.ReplaceAllString(got, "02:42:MAC")
	got = longID.ReplaceAllStringFunc(got, number("ID"))
	got = bigTime.ReplaceAllString(got, "TIME")
	path := filepath.Join("testdata", file)
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			r.t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		r.t.Fatal(err)
	}
	if got != string(want) {
		r.t.Errorf("output differs from %s (update it with go test -update):\n%s", path, got)
	}
}

// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/google/shlex"
	"github.com/mattn/go-shellwords"
	"github.com/sirupsen/logrus"

	"satld/internal/host/platform"
	"satld/internal/model/depends"
	"satld/internal/model/taskopts"
)

var commandKeys = []string{"services.*.command", "services.*.entrypoint"}

// guardValues handles values that compose-go would damage when it makes a model of a file.
func guardValues(file mapping) error {
	labelDependencies(file) // it forgets those on services that are not selected
	// It takes a variable or label x-NAME for an extension, except in a list.
	for _, pattern := range []string{"services.*.environment", "*.*.labels", "services.*.deploy.labels"} {
		each(file, pattern, func(parent mapping, key, _ string) {
			values, _ := parent[key].(mapping)
			var items []any
			for name, value := range values {
				if value != nil {
					name = fmt.Sprintf("%s=%v", name, value)
				}
				items = append(items, name)
			}
			if items != nil {
				parent[key] = items
			}
		})
	}
	each(file, "services.*.mem_swappiness", func(service mapping, key, path string) {
		if fmt.Sprint(service[key]) == "0" {
			logrus.Warnf("%s: 0 has no effect, as in Docker Compose: to prevent swapping, set memswap_limit to the value of mem_limit", path)
		}
	})
	var errs []error
	for _, pattern := range commandKeys {
		each(file, pattern, func(service mapping, key, path string) {
			line, _ := service[key].(string)
			if plain := withoutControlEscapes(line); plain != line {
				logrus.Warnf(`%s: outside single quotes, \n and \t lose their backslash: double it, or write the command as a list`, path)
				service[key] = plain
			}
			words, err := uncutWords(line, path)
			if errs = append(errs, err); words != nil {
				service[key] = words
			}
		})
	}
	return errors.Join(errs...)
}

// withoutControlEscapes turns \n and \t outside single quotes into letters, as `stack deploy` and Docker Compose 2 do.
// compose-go would make control characters of them, depending on the version of go-shellwords.
func withoutControlEscapes(line string) string {
	var out strings.Builder
	var single, double bool
	for i := 0; i < len(line); i++ {
		escapes := line[i] == '\\' && !single
		switch {
		case escapes && i+1 < len(line):
			i++
			if line[i] != 'n' && line[i] != 't' {
				out.WriteByte('\\')
			}
		case line[i] == '\'' && !double:
			single = !single
		case line[i] == '"' && !single:
			double = !double
		}
		out.WriteByte(line[i])
	}
	return out.String()
}

// shellOperator matches a word that was probably meant for a shell.
var shellOperator = regexp.MustCompile(`^([&|;<]|\d?>)|;$`)

// uncutWords splits a command as `stack deploy` does, if compose-go would cut it at a character such as &. It returns
// nil for any other.
func uncutWords(line, path string) (items []any, _ error) {
	cutting := shellwords.NewParser()
	if _, err := cutting.Parse(line); err != nil || cutting.Position < 0 { // compose-go reports the error
		return nil, nil
	}
	words, err := shlex.Split(line)
	if err != nil {
		return nil, at(path).Errorf("%w", err)
	}
	for _, word := range words {
		items = append(items, word)
	}
	if i := slices.IndexFunc(words, shellOperator.MatchString); i >= 0 {
		logrus.Warnf("%s runs without a shell, so %q is an argument: use sh -c for a shell", path, words[i])
	}
	return items, nil
}

// asStackKeys rewrites the keys of a model whose form differs in a stack file.
func (p *Project) asStackKeys(file mapping) {
	for _, done := range []string{
		"services.*.profiles", "services.*.label_file", // by compose-go
		"services.*.group_add", "services.*.dns_opt", "services.*.volumes.*.bind.recursive", "secrets.*.environment", "configs.*.environment", "configs.*.content", // by Completer
	} {
		each(file, done, func(parent mapping, key, _ string) { delete(parent, key) })
	}
	p.dropAdapted(file)
	dropExtensions(file)
	each(file, "services.*.deploy.resources.*.cpus", func(parent mapping, key, _ string) { parent[key] = fmt.Sprint(parent[key]) })
	for pattern, base := range map[string]int{"secrets.*.mode": 8, "configs.*.mode": 8, "volumes.*.tmpfs.size": 10} {
		each(file, "services.*."+pattern, func(parent mapping, key, _ string) {
			if n, err := strconv.ParseInt(fmt.Sprint(parent[key]), base, 0); err == nil { // else the schema refuses it
				parent[key] = int(n)
			}
		})
	}
	// The next two are defaults that compose-go spells out. In a spec they would replace the tasks of deployed services.
	each(file, "services.*.volumes.*.bind", func(volume mapping, key, _ string) {
		if section(volume, key)["propagation"] == nil {
			delete(volume, key)
		}
	})
	each(file, "services.*.secrets.*.target", func(secret mapping, key, _ string) {
		if secret[key] == fmt.Sprint("/run/secrets/", secret["source"]) {
			delete(secret, key)
		}
	})
	// Without default names, the output of `compose config` can be deployed as another stack.
	for _, kind := range []string{"networks", "volumes", "secrets", "configs"} {
		each(file, kind+".*", func(all mapping, key, _ string) {
			if o := section(all, key); o["name"] == p.Name+"_"+key && o["external"] == nil {
				delete(o, "name")
			}
		})
	}
	each(file, "services.*.command", func(service mapping, key, _ string) {
		if words, _ := service[key].([]any); len(words) == 0 { // as in Docker, the image's applies
			delete(service, key)
		}
	})
	for _, name := range p.model.ServiceNames() {
		service := section(section(file, "services"), name)
		service["ports"] = stackPorts(p.model.Services[name])
		delete(service, "depends_on")
		for _, other := range p.healthyFirst(p.model.Services[name]) {
			addToLabel(section(service, "deploy"), depends.LabelAfter, other)
		}
	}
}

// dropAdapted removes the keys that adaptModel has expressed in another way, and those that choose images.
func (p *Project) dropAdapted(file mapping) {
	for name, s := range p.model.Services {
		service := section(section(file, "services"), name)
		for _, key := range append(taskopts.Keys(), "external_links", "build", "pull_policy", "pull_refresh_after") {
			if key != "tmpfs" { // `compose config` shows the items that are mounts
				delete(service, key)
			}
		}
		if s.Labels[platform.ImageLabel] != "" {
			delete(service, "platform")
		}
	}
}

// dropExtensions removes x- keys in the places where only Compose allows them.
func dropExtensions(file mapping) {
	for _, place := range []string{"deploy", "healthcheck", "logging", "volumes.*", "networks.*"} {
		each(file, "services.*."+place+".*", func(parent mapping, key, _ string) {
			if strings.HasPrefix(key, "x-") {
				delete(parent, key)
			}
		})
	}
}

// each calls do for every key that matches a pattern such as services.*.image. A star also matches the items of a list.
func each(file mapping, pattern string, do func(parent mapping, key, path string)) {
	var walk func(node any, path string, rest []string)
	walk = func(node any, path string, rest []string) {
		if items, ok := node.([]any); ok && rest[0] == "*" && len(rest) > 1 {
			for i, item := range items {
				walk(item, path+strconv.Itoa(i)+".", rest[1:])
			}
		}
		m, _ := node.(mapping)
		for _, key := range slices.Sorted(maps.Keys(m)) {
			switch {
			case rest[0] != "*" && rest[0] != key:
			case len(rest) == 1:
				do(m, key, path+key)
			default:
				walk(m[key], path+key+".", rest[1:])
			}
		}
	}
	walk(file, "", strings.Split(pattern, "."))
}

// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"strings"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/cli/pkg/kvfile"

	"satld/cmd/satl/internal/fileline"
)

// compose-go opens env_file and label_file itself, so its table of formats is the place to decode them.
func init() {
	dotenv.RegisterFormat(dotenv.DotEnv, parseEnv)
	dotenv.RegisterFormat("raw", parseRawEnv)
}

// addEnvFiles adds the variables of files that env does not have yet. Later files override earlier ones.
func addEnvFiles(env types.Mapping, files []string) error {
	vars := types.Mapping{}
	for _, name := range files {
		data, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		if err := parseEnv(bytes.NewReader(data), name, vars, env.Resolve); err != nil {
			return err
		}
	}
	env.Merge(vars)
	return nil
}

const earlierPrefix = "SATL_EARLIER_"

var variableName = regexp.MustCompile(`^[A-Za-z_]\w*$`)

// parseEnv adds the variables of a file to vars, which has those of earlier files.
func parseEnv(r io.Reader, name string, vars map[string]string, lookup func(string) (string, bool)) error {
	text, err := decode(r, name)
	if err != nil {
		return err
	}
	// compose-go's exported parser starts without variables, so the earlier ones are assigned in front of the first line.
	var earlier bytes.Buffer
	for key := range vars {
		if variableName.MatchString(key) {
			fmt.Fprintf(&earlier, `%s="${%s%[1]s}" `, key, earlierPrefix)
		}
	}
	resolve := func(key string) (string, bool) {
		if key, ok := strings.CutPrefix(key, earlierPrefix); ok {
			return vars[key], true
		}
		return lookup(key)
	}
	return fileline.InEnvFile(name, text, func() error {
		parsed, err := dotenv.ParseWithLookup(io.MultiReader(&earlier, bytes.NewReader(text)), resolve)
		if err == nil {
			maps.Copy(vars, parsed)
		}
		return err
	})
}

// parseRawEnv reads `format: raw`, in which a value is the rest of its line.
func parseRawEnv(r io.Reader, name string, vars map[string]string, lookup func(string) (string, bool)) error {
	text, err := decode(r, name)
	if err != nil {
		return err
	}
	lines, err := kvfile.ParseFromReader(bytes.NewReader(text), lookup)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	maps.Copy(vars, types.NewMapping(lines))
	return nil
}
